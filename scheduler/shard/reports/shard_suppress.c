/* The check before each attempt. A job with a listed recipient is not sent: the leader commits its result itself, in which those recipients
 * are dropped. The others of the group are due again at once, and no attempt is counted. */
#include "scheduler/shard/reports/shard_suppress.h"

#include "common/base/alloc.h"
#include "common/conf/suppression.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/reports/shard_take_back.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/shard_results.h"
#include "scheduler/storage/queue/suppress_read.h"

struct shard_suppress {
    struct mail_suppress_rules rules;
    struct suppress_counts counts;
    struct take_back *take_back; /* NULL while the list is empty */
    SHARD_ARRAY(struct sched_issue) withheld;
};

static void count_entries(struct shard *s, struct shard_suppress *x)
{
    if (pr_suppress_read_counts(s->stage, &x->counts) != 0)
        sched_shard_fatal(s, "the counts of the suppression list cannot be read");
    if (x->counts.rows > 0 && x->take_back == NULL)
        x->take_back = sched_take_back_new(s);
}

/* NULL: there is nothing to look for. */
static struct shard_suppress *list_of(struct shard *s)
{
    if (!s->leading || !pr_conf_suppression_on(s->config))
        return NULL;
    if (s->suppress == NULL) {
        s->suppress = pr_new(struct shard_suppress);
        s->suppress->rules = pr_conf_suppression_rules(s->config);
        count_entries(s, s->suppress);
    }
    return s->suppress->counts.rows > 0 ? s->suppress : NULL;
}

static void end(struct shard *s)
{
    struct shard_suppress *x = s->suppress;
    if (x == NULL)
        return;
    sched_take_back_free(x->take_back);
    pr_free(x->withheld.items);
    pr_free(x);
    s->suppress = NULL;
}

void sched_shard_suppress_prepare(struct shard *s, struct mail_heard *h)
{
    uint64_t keep_ms = s->config->suppression.unsubscribe.keep_ms;
    if (h->kind == MAIL_EVENT_UNSUBSCRIBED && h->until_ms == 0 && keep_ms > 0)
        h->until_ms = h->time_ms + keep_ms;
}

void sched_shard_suppress_heard(struct shard *s, struct pr_slice items)
{
    struct shard_suppress *x = s->suppress;
    struct mail_suppression e;
    struct mail_heard h;
    if (x == NULL)
        return;
    count_entries(s, x);
    while (x->take_back != NULL && items.len > 0 && pr_mail_heard_next(&items, &h) == 0)
        if (pr_mail_suppression_heard(&h, &e) && !e.removed)
            sched_take_back_listed(x->take_back, e.address);
}

/* ---- questions ---- */

enum mail_cause sched_shard_suppress_find(struct shard *s, const struct mail_suppress_query *q)
{
    const struct shard_suppress *x = list_of(s);
    enum mail_cause cause = MAIL_CAUSE_NR;
    int rc = x == NULL ? PR_ENOTFOUND : pr_suppress_find(s->stage, q, &x->rules, x->counts.rows_of_all > 0, sched_shard_now(s).wall.ms, &cause);
    if (rc != 0 && rc != PR_ENOTFOUND)
        sched_shard_cannot_lead(s, "the suppression list cannot be read");
    return rc == 0 ? cause : MAIL_CAUSE_NR;
}

void sched_shard_suppress_group(struct shard *s, uint64_t msg_id, uint32_t group, struct suppress_group *ret)
{
    struct pr_qread_job q;
    struct mail_envelope e;
    *ret = (struct suppress_group){.group.n_rcpts = 0};
    int rc = pr_qread_job(s->stage, msg_id, (uint16_t)group, 0, &s->turn, NULL, &q);
    if (rc != 0 && rc != PR_ENOTFOUND)
        sched_shard_cannot_lead(s, "the record of a message cannot be read");
    if (rc != 0 ||
        pr_wire_envelope_decode(q.msg.envelope, &s->turn, &e) != 0 || !pr_mail_suppression_applies(&e) ||
        pr_qread_group_decode(&q.group, &s->turn, &ret->group) != 0) {
        ret->group.n_rcpts = 0;
        return;
    }
    ret->like = (struct mail_suppress_query){.tenant = e.tenant, .list = e.list, .class_ = e.class_};
}

/* MAIL_CAUSE_NR also for a recipient that is not pending. */
static enum mail_cause sched_shard_suppress_cause(struct shard *s, const struct suppress_group *g, size_t index)
{
    struct mail_suppress_query q = g->like;
    q.address = g->group.rcpts[index].address;
    return g->group.rcpts[index].status == MAIL_RCPT_PENDING ? sched_shard_suppress_find(s, &q) : MAIL_CAUSE_NR;
}

bool sched_shard_suppress_any(struct shard *s, const struct suppress_group *g)
{
    for (size_t i = 0; i < g->group.n_rcpts; i++)
        if (sched_shard_suppress_cause(s, g, i) != MAIL_CAUSE_NR)
            return true;
    return false;
}

/* ---- jobs ---- */

bool sched_shard_suppress_withholds(struct shard *s, const struct sched_issue *issue)
{
    struct shard_suppress *x = list_of(s);
    struct suppress_group g;
    if (x == NULL)
        return false;
    sched_shard_suppress_group(s, issue->ref.msg_id, issue->ref.group, &g);
    if (!sched_shard_suppress_any(s, &g))
        return false;
    *SHARD_APPEND(x->withheld) = *issue;
    return true;
}

/* An entry may have been removed during the turn: then the result names nobody, and all are due again. */
static void drop_listed(struct shard *s, const struct sched_issue *issue)
{
    const struct sched_ref *ref = &issue->ref;
    struct suppress_group g;
    if (!sched_withdraw(s->sched, sched_shard_now(s), ref))
        return;
    sched_shard_suppress_group(s, ref->msg_id, ref->group, &g);
    struct cmd c = {.type = CMD_RESULT, .result = {.ref = {ref->msg_id, (uint16_t)ref->group, ref->attempt_id}}};
    c.result.rcpts = pr_arena_alloc(&s->turn, g.group.n_rcpts * sizeof *c.result.rcpts);
    for (uint32_t i = 0; i < g.group.n_rcpts; i++) {
        enum mail_cause cause = sched_shard_suppress_cause(s, &g, i);
        if (cause == MAIL_CAUSE_NR)
            continue;
        c.result.rcpts[c.result.n_rcpts++] = (struct cmd_rcpt_result){.index = i,
                                                                     .outcome = MAIL_OUTCOME_PERM,
                                                                     .no_report = true,
                                                                     .code = CMD_CODE_DROPPED,
                                                                     .enhanced = pr_slice_str(pr_mail_cause_status(cause)),
                                                                     .diagnostic = pr_slice_str(pr_mail_cause_text(cause))};
        pr_metric_inc1(s->o.metrics, SM_SUPPRESSED, cause);
    }
    sched_shard_note_result(s, &c.result, 0, false);
    sched_shard_propose_withheld(s, issue, &c);
}

static void turn(struct shard *s)
{
    (void)list_of(s);
    struct shard_suppress *x = s->suppress;
    if (x == NULL)
        return;
    for (size_t i = 0; i < x->withheld.n; i++)
        drop_listed(s, &x->withheld.items[i]);
    x->withheld.n = 0;
    struct mail_suppress_rules rules = pr_conf_suppression_rules(s->config);
    if (!pr_conf_suppression_on(s->config) || memcmp(&rules, &x->rules, sizeof rules) != 0)
        end(s); /* the next turn begins like a new leader */
    else if (x->take_back != NULL)
        sched_take_back_turn(x->take_back);
}

static pr_mono deadline(const struct shard *s)
{
    return s->suppress == NULL || s->suppress->take_back == NULL ? PR_MONO_NEVER : sched_take_back_deadline(s->suppress->take_back);
}

const struct shard_part sched_shard_suppress_part = {.fini = end, .step_down = end, .turn = turn, .deadline = deadline};
