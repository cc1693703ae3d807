#include "deliverer/shell/connect/surplus.h"

#include "common/delivery/replies/treatment.h"
#include "deliverer/core/pushback.h"
#include "deliverer/core/results/pause.h"
#include "deliverer/shell/connect/family.h"
#include "deliverer/shell/connect/recording.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/report.h"

enum refusal_cause dlv_cause_of(const struct conn *c, enum mail_stage stage, uint16_t code, struct pr_slice reply)
{
    return pr_refusal_cause(c->set->replies, &(struct pr_refusal){stage, code, pr_slice_str(c->host), .reply = reply});
}

bool dlv_surplus_connection(struct conn *c, const struct dlv_verdict *v)
{
    if (!c->has_target || v->scope != MAIL_SCOPE_SITE || v->outcome != MAIL_OUTCOME_TEMP ||
        (v->rule.len > 0 && dlv_cause_of(c, v->stage, v->code, v->text) >= REFUSAL_ADDRESS))
        return false;
    struct pr_arena arena = {0};
    bool surplus = dlv_lane_refused(c->w->lane, &c->core, dlv_verdict_diagnostic(v, &arena), pr_clock_now().mono);
    pr_arena_fini(&arena);
    return surplus;
}

static bool tell(struct conn *c, struct job *job, struct dlv_reply r)
{
    r.retried = job->attempt > 1;
    r.uncounted = r.sign >= DLV_SIGN_DEFERRED && r.cause != REFUSAL_CONNECTIONS &&
                  (!dlv_conn_learns(c) || job->envelope.kind == MAIL_KIND_CALLOUT);
    pr_mono now = dlv_subject_lock(c->w, job, 0, &r.mail);
    bool again = dlv_lane_replied(c->w->lane, &job->core, &r, now);
    dlv_subject_unlock(c->w);
    return again;
}

bool dlv_surplus_must_wait(const struct dlv_worker *w, struct job *job, struct dlv_verdict *ret)
{
    const struct dlv_trait_names names = dlv_trait_names_of(w, job, 0);
    const char *group = "";
    job->again_ms = dlv_lane_wait_ms(&job->core, &names, pr_clock_now().mono, &group);
    if (job->again_ms == 0)
        return false;
    *ret = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_CONNECT, "4.7.0", "");
    ret->text = pr_arena_format(&job->arena, MAIL_NOT_TRIED "the host wants less mail (learned for %s)", group);
    return true;
}

/* The replies of mailboxes and programs are about their users. */
static bool is_judged(const struct conn *c) { return !c->lmtp && c->other_host == NULL && !c->core.aborted; }

bool dlv_surplus_is_culprit(struct conn *c, const struct job *job, const struct dlv_verdict *v)
{
    struct dlv_subject s;
    if (v->code != 421 || v->stage == MAIL_STAGE_BODY || job->attempt > 1 || job->core.urgent)
        return false;
    (void)dlv_subject_lock(c->w, job, 0, &s);
    bool suspect = dlv_is_suspect(s.record, &s.traits);
    dlv_subject_unlock(c->w);
    return suspect && dlv_cause_of(c, v->stage, v->code, v->text) == REFUSAL_UNKNOWN;
}

bool dlv_surplus_session(struct conn *c, struct job *job)
{
    const struct dlv_verdict *v = dlv_client_verdict(c->client);
    if (!is_judged(c) || dlv_client_close_reason(c->client) == DLV_CLOSE_PROTOCOL || v->stage == MAIL_STAGE_BODY)
        return c->core.use.refused;
    return tell(c, job,
                (struct dlv_reply){DLV_SIGN_CLOSED, dlv_cause_of(c, v->stage, v->code, v->text),
                                   dlv_verdict_diagnostic(v, &job->arena), .before_rcpt = v->stage < MAIL_STAGE_RCPT});
}

static bool goes_again(struct conn *c, struct job *job, const struct dlv_result *r)
{
    const struct dlv_mail *m = &job->mail;
    enum refusal_cause cause = dlv_cause_of(c, r->stage, r->code, r->diagnostic);
    if (cause >= REFUSAL_ADDRESS || m->hold || (m->wait_ms > 0 && cause != REFUSAL_CONNECTIONS))
        return false;
    return tell(c, job,
                (struct dlv_reply){r->code == 421 ? DLV_SIGN_CLOSED : DLV_SIGN_DEFERRED, cause, r->diagnostic,
                                   .before_rcpt = r->stage < MAIL_STAGE_RCPT});
}

static bool changes_family(struct conn *c, const struct dlv_mail *m)
{
    size_t i = c->other_family ? dlv_first_with(m->results, m->group->n_rcpts, MAIL_OUTCOME_TEMP) : m->group->n_rcpts;
    const struct dlv_result *r = &m->results[i];
    if (i == m->group->n_rcpts || dlv_cause_of(c, r->stage, r->code, r->diagnostic) != REFUSAL_ADDRESS ||
        !dlv_family_refused(c, m->rule, m->wait_ms, r->diagnostic))
        return false;
    c->core.use.refused = true;
    return true;
}

bool dlv_surplus_job(struct conn *c, struct job *job)
{
    struct dlv_mail *m = &job->mail;
    const struct dlv_result *deferred = NULL;
    job->changed_family = changes_family(c, m);
    bool moves = job->changed_family && job->core.spared < DLV_SPARED_MAX;
    for (size_t i = 0; is_judged(c) && i < m->group->n_rcpts; i++) {
        const struct dlv_result *r = &m->results[i];
        if (!r->decided)
            continue;
        if (r->outcome == MAIL_OUTCOME_DELIVERED || r->outcome == MAIL_OUTCOME_PERM)
            return tell(
                c, job,
                (struct dlv_reply){.sign = r->outcome == MAIL_OUTCOME_PERM ? DLV_SIGN_REJECTED : DLV_SIGN_DELIVERED});
        if (r->outcome != MAIL_OUTCOME_TEMP || r->code == 0)
            return false;
        deferred = r;
    }
    if (deferred == NULL || !(moves || goes_again(c, job, deferred)) ||
        (m->stage == MAIL_STAGE_BODY && !m->complete)) /* a large content is not sent twice in a row */
        return false;
    dlv_report_retry(c, job, m->results, c->remote);
    dlv_mail_reopen(m);
    dlv_job_requeue(c->w, job, c, true);
    return true;
}
