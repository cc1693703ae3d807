#include "deliverer/shell/connect/relay_failure.h"

#include "common/delivery/replies/treatment.h"
#include "deliverer/shell/connect/attempt_internal.h"

#define QUOTA_RULE "relay-quota"
enum { DOWN_MS = 30 * 1000, LOGIN_MS = 5 * 60 * 1000, QUOTA_MS = 10 * 60 * 1000 };

static bool has_any(struct pr_slice text, const char *const *words)
{
    for (; *words != NULL; words++)
        for (size_t at = 0; at < text.len; at++)
            if (pr_slice_istarts(pr_slice_from(text, at), pr_slice_str(*words)))
                return true;
    return false;
}

/* A reply that repeats an address is about that, and senders choose its words. */
bool dlv_relay_over_quota(struct dlv_verdict *v)
{
    static const char *const allowances[] = {"daily ", "monthly ", "per day", "sending quota", "credits ", NULL};
    static const char *const used_up[] = {" exceeded", " reached", NULL};
    if (!has_any(v->text, allowances) || !has_any(v->text, used_up) || pr_slice_find(v->text, '@') != SIZE_MAX)
        return false;
    const struct dlv_rule rule = {
        .name = PR_SLICE_LIT(QUOTA_RULE), .about = PR_ABOUT_SOURCE, .then = PR_REPLY_WAIT, .for_ms = QUOTA_MS};
    (void)dlv_refusal_rule(v, &rule);
    return true;
}

void dlv_relay_defer_rejections(const struct dlv_worker *w, struct job *job)
{
    for (size_t i = 0; i < job->group.n_rcpts && job->mail.rule.len == 0; i++) {
        struct dlv_result *r = &job->mail.results[i];
        const struct pr_refusal refusal = {r->stage,    r->code,       job->remote,
                                           r->enhanced, r->diagnostic, job->group.rcpts[i].address};
        if (r->outcome == MAIL_OUTCOME_PERM && !pr_failure_is_dead_address(pr_refusal_class(w->set->replies, &refusal)))
            r->outcome = MAIL_OUTCOME_TEMP;
    }
}

void dlv_relay_back_off(struct job *job, enum dlv_site site, struct pr_slice error)
{
    struct dlv_mail *m = &job->mail;
    bool quota = pr_slice_eq_str(m->rule, QUOTA_RULE);
    if (!quota && (site != DLV_SITE_FAILED || m->wait_ms > 0))
        return;
    /* Repeating a wrong login may lock the account. */
    bool login = job->conn != NULL && job->conn->attempt != NULL && job->conn->attempt->login_failed;
    m->rule = pr_slice_str(quota ? QUOTA_RULE : "relay-down");
    m->wait_ms = quota ? QUOTA_MS : login ? LOGIN_MS : DOWN_MS;
    m->about = MAIL_SILENCE_SOURCE;
    m->heed = (struct mail_heed){.how = MAIL_HEED_WAIT};
    m->named = pr_arena_dup(&job->arena, dlv_dest_pool(job->core.dest));
    m->refusal = error;
}
