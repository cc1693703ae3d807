#include "deliverer/shell/connect/surplus.h"

#include "common/delivery/replies/replies.h"
#include "deliverer/core/pushback.h"
#include "deliverer/shell/link/jobs.h"

enum { RATE_RULE_MAX_MS = 5 * 60 * 1000 }; /* a shipped rule that waits longer is about reputation */

static bool is_shipped(const struct pr_replies *rules, struct pr_slice name)
{
    const char *where;
    return pr_replies_named(rules, name, &where) != NULL && where == NULL;
}

static bool rule_decides(const struct conn *c, struct pr_slice rule, uint64_t wait_ms, struct pr_slice text)
{
    if (rule.len == 0)
        return false;
    enum pr_mail_excess excess = pr_mail_excess(text);
    return excess == MAIL_EXCESS_NONE || (excess == MAIL_EXCESS_RATE && wait_ms > RATE_RULE_MAX_MS) ||
           !is_shipped(c->set->replies, rule);
}

bool dlv_surplus_connection(struct conn *c, const struct dlv_verdict *v)
{
    if (!c->has_target || v->scope != MAIL_SCOPE_SITE || v->outcome != MAIL_OUTCOME_TEMP ||
        rule_decides(c, v->rule, v->wait_ms, v->text))
        return false;
    struct pr_arena arena = {0};
    bool surplus = dlv_lane_refused(c->w->lane, &c->core, dlv_verdict_diagnostic(v, &arena), pr_clock_now().mono);
    pr_arena_fini(&arena);
    return surplus;
}

static bool tell(struct conn *c, struct job *job, enum dlv_sign sign, struct pr_slice text)
{
    struct pr_slice sender = job->envelope.sender;
    enum pr_mail_excess excess = text.len == 0 ? MAIL_EXCESS_NONE : pr_mail_excess(text);
    const struct dlv_reply r = {excess == MAIL_EXCESS_NONE   ? sign
                                : excess == MAIL_EXCESS_RATE ? DLV_SIGN_RATE
                                                             : DLV_SIGN_CONNECTIONS,
                                text,
                                {(uint32_t)pr_hash(job->group.domain, 0),
                                 (uint32_t)pr_hash(pr_slice_from(sender, pr_slice_rfind(sender, '@') + 1), 0)}};
    return dlv_lane_replied(c->w->lane, &job->core, &r, pr_clock_now().mono);
}

/* The replies of mailboxes and programs are about their users. */
static bool is_judged(const struct conn *c) { return !c->lmtp && c->other_host == NULL && !c->core.aborted; }

bool dlv_surplus_session(struct conn *c, struct job *job)
{
    const struct dlv_verdict *v = dlv_client_verdict(c->client);
    if (!is_judged(c) || dlv_client_close_reason(c->client) == DLV_CLOSE_PROTOCOL || v->stage == MAIL_STAGE_BODY)
        return c->core.use.refused;
    return tell(c, job, DLV_SIGN_CLOSED, dlv_verdict_diagnostic(v, &job->arena));
}

bool dlv_surplus_job(struct conn *c, struct job *job)
{
    struct dlv_mail *m = &job->mail;
    const struct dlv_result *deferred = NULL;
    for (size_t i = 0; is_judged(c) && i < m->group->n_rcpts; i++) {
        const struct dlv_result *r = &m->results[i];
        if (!r->decided)
            continue;
        if (r->outcome == MAIL_OUTCOME_DELIVERED || r->outcome == MAIL_OUTCOME_PERM)
            return tell(c, job, r->outcome == MAIL_OUTCOME_PERM ? DLV_SIGN_REJECTED : DLV_SIGN_DELIVERED,
                        PR_SLICE_LIT(""));
        if (r->outcome != MAIL_OUTCOME_TEMP || r->code == 0)
            return false;
        deferred = r;
    }
    if (deferred == NULL || rule_decides(c, m->rule, m->wait_ms, deferred->diagnostic) ||
        !tell(c, job, deferred->code == 421 ? DLV_SIGN_CLOSED : DLV_SIGN_DEFERRED, deferred->diagnostic) ||
        (m->stage == MAIL_STAGE_BODY && !m->complete)) /* a large content is not sent twice in a row */
        return false;
    dlv_mail_reopen(m);
    dlv_job_requeue(c->w, job, c, true);
    return true;
}
