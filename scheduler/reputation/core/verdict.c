#include "scheduler/reputation/core/verdict.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "scheduler/reputation/core/health.h"

/* With so many bad campaigns the tenant is at fault; otherwise a new name would be enough to go on sending. */
enum { BAD_CAMPAIGNS = 3 };

static struct guard_verdict against(const struct pr_conf_guard *g, enum guard_action action,
                                    const struct guard_counts *c)
{
    const struct pr_conf_thresholds *t = action == GUARD_SLOW ? &g->slow : &g->suspend;
    uint64_t finished = c->of[GUARD_FINISHED], complained = c->of[GUARD_COMPLAINED];
    const struct guard_verdict rates[] = {
        {action, false, c->of[GUARD_BOUNCED], finished, t->bounces, false},
        {action, true, complained < g->min_complaints ? 0 : complained, c->of[GUARD_DELIVERED], t->complaints, false},
    };
    for (size_t i = 0; finished >= g->min_recipients && i < PR_ARRAY_LEN(rates); i++)
        if (rates[i].threshold != 0 && sched_health_share(rates[i].part, rates[i].whole) >= rates[i].threshold)
            return rates[i];
    return (struct guard_verdict){.action = GUARD_NONE};
}

static struct guard_verdict verdict_on(const struct pr_conf_guard *g, const struct guard_counts *c)
{
    struct guard_verdict v = against(g, GUARD_SUSPEND, c);
    return v.action != GUARD_NONE ? v : against(g, GUARD_SLOW, c);
}

bool sched_guard_suspects(const struct pr_conf_guard *g, struct pr_slice tenant, const struct guard_counts *all)
{
    struct guard_counts worst = *all;
    worst.of[GUARD_FINISHED] = PR_MIN(all->of[GUARD_FINISHED], (uint64_t)g->min_recipients);
    worst.of[GUARD_DELIVERED] = 1;
    if (tenant.len == 0 || verdict_on(g, &worst).action == GUARD_NONE)
        return false;
    return !pr_name_listed(tenant, g->exempt_tenants, g->n_exempt_tenants);
}

static void subtract(struct guard_counts *c, const struct guard_counts *part)
{
    for (size_t i = 0; i < GUARD_COUNTS; i++)
        c->of[i] -= PR_MIN(c->of[i], part->of[i]);
}

static uint64_t failed_of(const struct guard_counts *c)
{
    return c->of[GUARD_FINISHED] - PR_MIN(c->of[GUARD_FINISHED], c->of[GUARD_DELIVERED]);
}

/* Figures counted by 0.3.0 include our own bounce messages. Each answers a failure, so any further mail with a null
 * sender is the tenant's. */
static void leave_out_dsns(struct guard_counts *c, const struct guard_counts *null_sender)
{
    uint64_t most = failed_of(c) - PR_MIN(failed_of(c), failed_of(null_sender));
    uint64_t failed = PR_MIN(failed_of(null_sender), most),
             delivered = PR_MIN(null_sender->of[GUARD_DELIVERED], most - failed);
    subtract(c,
             &(struct guard_counts){{delivered, delivered + failed, PR_MIN(null_sender->of[GUARD_BOUNCED], failed)}});
}

/* The statistics of a campaign have no class, so all that is known is how much of the tenant's mail is not exempt. */
static void judge_campaign(const struct pr_conf_guard *g, const struct guard_counts *not_exempt,
                           struct guard_subject *s)
{
    struct guard_counts c = s->fresh;
    for (size_t i = GUARD_BOUNCED; i < GUARD_COUNTS; i++)
        c.of[i] = PR_MIN(c.of[i], not_exempt->of[i]);
    s->verdict = verdict_on(g, &c);
}

static enum guard_action outcome_of(const struct guard_subject *s) { return PR_MAX(s->in_force, s->verdict.action); }

/* It shares its tenant's fate only once its own rates are as bad. */
static void judge_transactional(const struct pr_conf_guard *g, struct guard_case *c)
{
    const struct guard_verdict own = verdict_on(g, &c->transactional);
    if (c->tenant.verdict.action != GUARD_NONE)
        c->tenant.verdict.spares_transactional = own.action < c->tenant.verdict.action;
    else if (c->tenant.spares_transactional && own.action >= c->tenant.in_force)
        c->tenant.verdict = own;
}

void sched_guard_judge(const struct pr_conf_guard *g, struct guard_case *c)
{
    struct guard_counts rest = c->tenant.counts;
    size_t bad = 0;
    if (g->exempt_transactional)
        subtract(&rest, &c->transactional);
    leave_out_dsns(&rest, &c->null_sender);
    for (size_t i = 0; i < c->n_campaigns; i++) {
        judge_campaign(g, &rest, c->campaigns[i]);
        bad += c->campaigns[i]->verdict.action != GUARD_NONE;
    }
    for (size_t i = 0; i < c->n_campaigns; i++)
        if (c->campaigns[i]->resumed || (bad < BAD_CAMPAIGNS && outcome_of(c->campaigns[i]) != GUARD_NONE))
            subtract(&rest, &c->campaigns[i]->counts);
    c->tenant.verdict = verdict_on(g, &rest);
    /* Mail without a tenant includes incoming mail. */
    if (c->tenant.verdict.action <= c->tenant.in_force || c->own || pr_slice_eq_str(c->tenant.name, "default"))
        c->tenant.verdict.action = GUARD_NONE;
    if (!g->exempt_transactional)
        judge_transactional(g, c);
    for (size_t i = 0; i < c->n_campaigns; i++) {
        struct guard_subject *s = c->campaigns[i];
        if (s->verdict.action <= s->in_force || s->verdict.action <= outcome_of(&c->tenant))
            s->verdict.action = GUARD_NONE;
    }
}

void sched_guard_explain(const struct guard_verdict *v, struct pr_buf *out)
{
    pr_buf_printf(out, "%s rate %g%% (%" PRIu64 " of %" PRIu64 " recipients), threshold %g%%",
                  v->for_complaints ? "complaint" : "bounce", sched_health_share(v->part, v->whole) / 100.0, v->part,
                  v->whole, v->threshold / 100.0);
}
