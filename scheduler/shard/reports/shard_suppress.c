/* The check before each attempt. A job with a listed recipient is not sent: the leader commits its result itself, in which those recipients
 * are dropped, with a bounce if their sender reads no events. The others of the group keep their place in the queue,
 * and no attempt is counted.
 *
 * The list is in the node's replica of shard 0. While that cannot be trusted, the jobs that it might stop wait. Entries in
 * the shard's own store count too, until they have moved to shard 0 (scheduler/events/list_mover.c). */
#include "scheduler/shard/reports/shard_suppress.h"

#include "common/base/alloc.h"
#include "common/conf/suppression.h"
#include "common/mail/mime/signers.h"
#include "common/net/problems.h"
#include "scheduler/shard/mail/shard_results.h"
#include "scheduler/shard/reports/shard_confirm.h"
#include "scheduler/shard/reports/shard_dsn.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/reports/shard_list.h"
#include "scheduler/shard/reports/shard_reports.h"
#include "scheduler/shard/reports/shard_take_back.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/storage/queue/suppress_read.h"

enum { LOOK_MS = 50, AGAIN_MS = 5000, PROBLEM_MS = 3000 };

struct shard_suppress {
    struct mail_suppress_rules rules;
    struct suppress_counts counts; /* of the shard's own store */
    uint64_t version, seen;        /* of its news */
    bool borrows;                  /* it uses the list of shard 0 */
    struct list_facts node;
    uint64_t node_seen;
    bool blind;        /* that list cannot be trusted */
    pr_mono saw;       /* when it last could */
    uint64_t honoured; /* see sched_shard_suppress_honoured */
    bool has_entries;  /* or had some */
    SHARD_ARRAY(struct sched_issue) withheld;
};

/* At first all jobs are checked, because an earlier leader may have failed before it could. */
static void pass_news(struct shard *s, const struct suppress_news *news, uint64_t *seen)
{
    sched_take_back_listed(s, news, seen, !s->suppress->has_entries);
    s->suppress->has_entries = true;
}

static void look_at_own(struct shard *s, struct shard_suppress *x)
{
    const struct suppress_news *news = pr_fsm_suppress_news(s->fsm);
    if (news->version == x->version)
        return;
    x->version = news->version;
    if (pr_suppress_read_counts(s->stage, &x->counts) != 0)
        sched_shard_fatal(s, "the counts of the suppression list cannot be read");
    if (x->counts.rows > 0 || x->has_entries)
        pass_news(s, news, &x->seen);
}

static void look_at_node(struct shard *s, struct shard_suppress *x)
{
    struct suppress_news news;
    const struct list_facts node = sched_list_facts(s->o.replicas);
    bool changed = !x->borrows || node.version != x->node.version;
    x->node = node;
    x->borrows = true;
    x->blind = !sched_freshness_suffices(node.state, node.applied < sched_shard_confirmed(s),
                                         pr_mono_since(pr_clock_now().mono, s->led_since));
    if (!changed || node.counts.rows == 0)
        return;
    sched_list_news(s->o.replicas, &news);
    pass_news(s, &news, &x->node_seen);
}

/* NULL: there is nothing to look for. */
static struct shard_suppress *list_of(struct shard *s)
{
    if (!s->leading || !pr_conf_suppression_on(s->config))
        return NULL;
    if (s->suppress == NULL) {
        s->suppress = pr_new(struct shard_suppress);
        s->suppress->rules = pr_conf_suppression_rules(s->config);
        s->suppress->saw = pr_clock_now().mono;
    }
    struct shard_suppress *x = s->suppress;
    look_at_own(s, x);
    if (s->o.id != 0 && s->o.replicas != NULL)
        look_at_node(s, x);
    return x->blind || x->counts.rows > 0 || (x->borrows && x->node.counts.rows > 0) ? x : NULL;
}

static void end(struct shard *s)
{
    struct shard_suppress *x = s->suppress;
    if (x == NULL)
        return;
    pr_free(x->withheld.items);
    pr_free(x);
    s->suppress = NULL;
}

void sched_shard_suppress_prepare(struct shard *s, struct mail_heard *h)
{
    uint64_t keep_ms = s->config->suppression.unsubscribe.keep_ms;
    if (h->kind == MAIL_EVENT_UNSUBSCRIBED && h->until_ms == 0 && keep_ms > 0)
        h->until_ms = h->time_ms + keep_ms;
    h->elsewhere = h->elsewhere && s->o.id != 0 && s->o.replicas != NULL;
}

uint64_t sched_shard_suppress_honoured(const struct shard *s)
{
    return !pr_conf_suppression_on(s->config) ? UINT64_MAX : s->suppress == NULL ? 0 : s->suppress->honoured;
}

bool sched_shard_suppress_is_readable(const struct shard *s) { return s->suppress != NULL && !s->suppress->blind; }

/* ---- questions ---- */

/* PR_ENOTFOUND: the mail may be sent. PR_EAGAIN: that is not known. zero: the node's replica of shard 0, or NULL. */
static int find_in(struct shard *s, struct shard *zero, const struct mail_suppress_query *q, enum mail_cause *ret)
{
    const struct shard_suppress *x = s->suppress;
    int rc = PR_ENOTFOUND;
    if (x->counts.rows > 0) {
        const struct suppress_source own = {s->stage, zero == NULL ? NULL : zero->stage, x->counts.rows_of_all > 0, sched_shard_now(s).wall.ms};
        rc = pr_suppress_find(&own, q, &x->rules, ret);
    }
    if (rc != 0 && rc != PR_ENOTFOUND)
        sched_shard_cannot_lead(s, "the suppression list cannot be read");
    if (rc == PR_ENOTFOUND && zero != NULL) {
        const struct suppress_source node = {zero->stage, NULL, x->node.counts.rows_of_all > 0, sched_shard_stored_now_ms(zero)};
        rc = pr_suppress_find(&node, q, &x->rules, ret);
    }
    return rc == 0 || rc == PR_ENOTFOUND ? rc : PR_EAGAIN;
}

/* After list_of. Errors as above. */
static int find(struct shard *s, const struct mail_suppress_query *q, enum mail_cause *ret)
{
    struct replicas *r = s->o.replicas;
    if (!s->suppress->borrows)
        return find_in(s, NULL, q, ret);
    unsigned ticket = sched_replicas_enter(r);
    int rc = s->suppress->blind || !sched_replicas_has(r, 0) ? PR_EAGAIN : find_in(s, r->of[0], q, ret);
    sched_replicas_leave(r, ticket);
    return rc;
}

enum mail_cause sched_shard_suppress_find(struct shard *s, const struct mail_suppress_query *q)
{
    enum mail_cause cause = MAIL_CAUSE_NR;
    struct mail_suppress_query asked = *q;
    asked.own = pr_conf_own_tenants(s->config);
    return list_of(s) != NULL && find(s, &asked, &cause) == 0 ? cause : MAIL_CAUSE_NR;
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
        pr_wire_envelope_decode(q.msg.envelope, &s->turn, &e) != 0 ||
        !pr_mail_is_suppressible(&e) ||
        pr_qread_group_decode(&q.group, &s->turn, &ret->group) != 0) {
        ret->group.n_rcpts = 0;
        return;
    }
    ret->envelope = e;
    ret->like = pr_mail_suppress_query_of(&e);
    ret->like.own = pr_conf_own_tenants(s->config);
    uint64_t start_ms = sched_tenure_start_ms(s->o.replicas, e.tenant);
    ret->like.reused_ms = tenure_date_of_message(msg_id) < start_ms ? start_ms : 0;
    ret->like.domain = pr_mail_signers_stored(e.signers);
}

/* PR_ENOTFOUND also for a recipient that is not pending. */
static int find_member(struct shard *s, const struct suppress_group *g, size_t index, enum mail_cause *ret)
{
    struct mail_suppress_query q = g->like;
    q.address = g->group.rcpts[index].address;
    return g->group.rcpts[index].status == MAIL_RCPT_PENDING ? find(s, &q, ret) : PR_ENOTFOUND;
}

bool sched_shard_suppress_any(struct shard *s, const struct suppress_group *g)
{
    enum mail_cause cause;
    for (size_t i = 0; i < g->group.n_rcpts; i++)
        if (find_member(s, g, i, &cause) != PR_ENOTFOUND)
            return true;
    return false;
}

/* ---- jobs ---- */

/* Counts those who have opted out and get this mail all the same. False: not even list mail would be stopped. */
static bool count_bypasses(struct shard *s, const struct suppress_group *g)
{
    struct suppress_group as_list = *g;
    bool any = false;
    as_list.like.class_ = MAIL_CLASS_BULK;
    as_list.like.individual = false;
    for (size_t i = 0; i < g->group.n_rcpts; i++) {
        enum mail_cause cause = MAIL_CAUSE_NR;
        int rc = find_member(s, &as_list, i, &cause);
        any = any || rc != PR_ENOTFOUND;
        if (rc == 0 && pr_mail_cause_is_opt_out(cause) && find_member(s, g, i, &cause) == PR_ENOTFOUND)
            sched_shard_list_bypassed(s, g->like.tenant, g->group.rcpts[i].address);
    }
    return any;
}

bool sched_shard_suppress_withholds(struct shard *s, const struct sched_issue *issue)
{
    struct shard_suppress *x = list_of(s);
    struct suppress_group g;
    if (x == NULL)
        return false;
    sched_shard_suppress_group(s, issue->ref.msg_id, issue->ref.group, &g);
    if ((g.like.individual && !count_bypasses(s, &g)) || !sched_shard_suppress_any(s, &g))
        return false;
    *SHARD_APPEND(x->withheld) = *issue;
    return true;
}

/* An entry may have been removed during the turn: then the result names nobody, and all are due again. */
static void drop_listed(struct shard *s, const struct sched_issue *issue)
{
    const struct sched_ref *ref = &issue->ref;
    struct suppress_group g;
    bool bounces = false;
    if (!sched_withdraw(s->sched, sched_shard_now(s), ref))
        return;
    sched_shard_suppress_group(s, ref->msg_id, ref->group, &g);
    struct cmd c = {.type = CMD_RESULT, .result = {.ref = {ref->msg_id, (uint16_t)ref->group, ref->attempt_id}}};
    c.result.next_due_ms = PR_MIN(issue->row.key.due_ms, sched_shard_now(s).wall.ms);
    c.result.rcpts = pr_arena_alloc(&s->turn, g.group.n_rcpts * sizeof *c.result.rcpts);
    for (uint32_t i = 0; i < g.group.n_rcpts; i++) {
        enum mail_cause cause = MAIL_CAUSE_NR;
        int rc = find_member(s, &g, i, &cause);
        if (rc == PR_EAGAIN)
            c.result.next_due_ms = sched_shard_now(s).wall.ms + AGAIN_MS;
        if (rc != 0)
            continue;
        bool owed = sched_shard_bounce_owed(&g.envelope, &g.group.rcpts[i]);
        bounces = bounces || owed;
        c.result.rcpts[c.result.n_rcpts++] = (struct cmd_rcpt_result){.index = i,
                                                                     .outcome = MAIL_OUTCOME_PERM,
                                                                     .no_report = !owed,
                                                                     .code = CMD_CODE_DROPPED,
                                                                     .enhanced = pr_slice_str(pr_mail_cause_status(cause)),
                                                                     .diagnostic = pr_slice_str(pr_mail_cause_text(cause))};
        pr_metric_inc1(s->o.metrics, SM_SUPPRESSED, cause);
    }
    sched_shard_note_result(s, &c.result, 0, false);
    sched_shard_propose_withheld(s, issue, &c);
    if (bounces) /* the other recipients may take days */
        sched_shard_report_later(s, ref->msg_id);
}

static void note_honoured(struct shard *s, struct shard_suppress *x)
{
    if (x->blind)
        return;
    x->saw = pr_clock_now().mono;
    if (sched_take_back_searched(s))
        x->honoured = s->o.id == 0 ? pr_fsm_applied(s->fsm) : x->borrows ? x->node.applied : 0;
}

/* A job that is put back for later goes behind all waiting mail, which can cost days under a budget. Mostly the list is
 * back in a moment. */
static bool expects_list(const struct shard_suppress *x)
{
    return x->blind && pr_mono_since(pr_clock_now().mono, x->saw) <= FRESHNESS_MS;
}

static pr_mono deadline(const struct shard *s)
{
    bool waits = s->suppress != NULL && s->suppress->withheld.n > 0;
    return waits ? pr_mono_add(pr_clock_now().mono, LOOK_MS) : PR_MONO_NEVER;
}

static void turn(struct shard *s)
{
    (void)list_of(s);
    struct shard_suppress *x = s->suppress;
    if (x == NULL)
        return;
    struct mail_suppress_rules rules = pr_conf_suppression_rules(s->config);
    bool ends = !pr_conf_suppression_on(s->config) || memcmp(&rules, &x->rules, sizeof rules) != 0;
    if (!ends && expects_list(x))
        return;
    for (size_t i = 0; i < x->withheld.n; i++)
        drop_listed(s, &x->withheld.items[i]);
    x->withheld.n = 0;
    if (ends)
        end(s); /* the next turn begins like a new leader */
    else
        note_honoured(s, x);
}

static void tell_operator(struct shard *s)
{
    const struct shard_suppress *x = s->suppress;
    const struct pr_slice subject = PR_SLICE_LIT("suppression list");
    if (x != NULL && x->blind && !expects_list(x))
        pr_problem(s->o.log, PR_PROBLEM_LIST_OUTDATED, subject, PROBLEM_MS,
                   "This node's replica of shard 0, which has the suppression list, is damaged or behind. Mail that the list might stop waits.");
    else if (x != NULL && x->borrows && x->node.state == FRESHNESS_UNLED)
        pr_problem(s->o.log, PR_PROBLEM_LIST_OUTDATED, subject, PROBLEM_MS,
                   "This node cannot reach a leader of shard 0, which has the suppression list. Mail is checked against the last known list.");
}

const struct shard_part sched_shard_suppress_part = {
    .fini = end, .step_down = end, .second = tell_operator, .turn = turn, .deadline = deadline};
