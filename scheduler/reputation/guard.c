#include "scheduler/reputation/guard.h"

#include "common/conf/suppression.h"
#include "common/sys/clock.h"
#include "scheduler/reputation/evidence.h"

/* One tenant must not use up the guard's suspensions. */
enum { CAMPAIGNS_MAX = 50 };

static int enforce(struct ledger *l, const struct pr_conf_guard *g, const struct guard_case *c)
{
    size_t held = 0;
    if (c->tenant.verdict.action != GUARD_NONE)
        PR_TRY(sched_ledger_enforce(l, g, c->tenant.name, &c->tenant.verdict));
    for (size_t i = 0; i < c->n_campaigns; i++)
        held += c->campaigns[i]->in_force != GUARD_NONE;
    for (size_t i = 0; i < c->n_campaigns; i++) {
        const struct guard_subject *s = c->campaigns[i];
        if (s->verdict.action == GUARD_NONE)
            continue;
        if (s->in_force == GUARD_NONE && held++ >= CAMPAIGNS_MAX)
            return PR_ETOOBIG;
        PR_TRY(sched_ledger_enforce(l, g, s->name, &s->verdict));
    }
    return 0;
}

int sched_guard_round(const struct reputation_node *n, const struct pr_config *config, struct guard_totals *ret)
{
    const struct pr_conf_guard *g = &config->reputation.guard;
    struct ledger l = {.zero = n->shards->of[0], .writes = n->writes, .log = n->log};
    struct evidence e = {0};
    int rc = sched_ledger_update(&l);
    if (rc == 0 && g->enabled)
        rc = sched_evidence_gather(&e, &l, g, pr_clock_now().wall.ms / 1000);
    for (size_t i = 0; (rc == 0 || rc == PR_ETOOBIG) && i < e.n; i++) {
        e.cases[i]->own = pr_own_tenants_have(pr_conf_own_tenants(config), e.cases[i]->tenant.name);
        sched_guard_judge(g, e.cases[i]);
        int result = enforce(&l, g, e.cases[i]);
        rc = result != 0 ? result : rc;
    }
    *ret = (struct guard_totals){l.made[GUARD_SLOW], l.made[GUARD_SUSPEND]};
    sched_evidence_fini(&e);
    sched_ledger_fini(&l);
    return rc;
}
