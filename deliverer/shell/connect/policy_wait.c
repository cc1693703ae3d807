#include "deliverer/shell/connect/policy_wait.h"

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "common/mail/silence.h"
#include "deliverer/core/lag.h"
#include "deliverer/core/way.h"
#include "deliverer/nexthop/sts_cache.h"
#include "deliverer/shell/connect/ways.h"
#include "deliverer/shell/link/jobs.h"

enum { WAIT_MS = 700, AGAIN_MS = 3000 };

struct waiter {
    struct pr_list link; /* in the order of `until` */
    struct dlv_worker *w;
    uint32_t shard;
    struct dlv_ref ref;
    pr_mono until;
    struct dlv_sts_ask ask;
};

void dlv_policy_look_ahead(struct dlv_worker *w, struct pr_slice domain)
{
    bool named;
    const struct pr_conf_tls *tls = pr_config_tls(w->set->config, domain, &named);
    if (pr_policy_by_sts(tls) && !pr_policy_by_dane(tls) && pr_mail_domain_valid(domain, false))
        dlv_sts_look_ahead(w->sts, domain);
}

/* Returns the job if it still waits. */
static struct job *end_wait(struct waiter *x)
{
    struct dlv_job *job = dlv_lane_find(x->w->lane, x->shard, &x->ref);
    pr_list_remove(&x->link);
    dlv_sts_ask_fini(&x->ask);
    pr_free(x);
    return job != NULL && job->phase != DLV_PHASE_DONE && job->way == DLV_WAY_UNDECIDED ? job_of(job) : NULL;
}

static void on_answer(void *data)
{
    struct waiter *x = data;
    struct dlv_worker *w = x->w;
    bool no_policy = x->ask.state == DLV_STS_ABSENT;
    struct job *job = end_wait(x);
    if (job != NULL)
        dlv_ways_decide(w, job, no_policy);
}

void dlv_policy_wait(struct dlv_worker *w, const struct job *job, bool stalled)
{
    struct waiter *x = pr_new(struct waiter);
    *x = (struct waiter){.w = w, .shard = job->core.shard, .ref = job->core.ref, .ask = {.done = on_answer, .data = x}};
    if (stalled) {
        pr_list_push_front(&w->policy_waits, &x->link);
    } else {
        x->until = pr_mono_add(pr_clock_now().mono, WAIT_MS);
        pr_list_push_back(&w->policy_waits, &x->link);
    }
    dlv_sts_await(w->sts, job->group.domain, &x->ask);
}

static void put_off(struct dlv_worker *w, struct job *job)
{
    const struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_CONNECT, "4.7.5",
                                                 MAIL_NOT_TRIED "the domain's MTA-STS policy is still being looked up");
    job->again_ms = AGAIN_MS;
    dlv_lane_begin(w->lane, &job->core);
    dlv_mail_decide_rest(&job->mail, &v);
    dlv_job_report(w, job, NULL);
}

void dlv_policy_waits_expire(struct dlv_worker *w, pr_mono now)
{
    for (struct pr_list *first; (first = pr_list_first(&w->policy_waits)) != NULL;) {
        struct waiter *x = pr_list_entry(first, struct waiter, link);
        if (now.ms < x->until.ms)
            return;
        struct job *job = end_wait(x);
        if (job == NULL)
            continue;
        bool is_first = dlv_sts_stall(w->sts, job->group.domain);
        bool no_policy = dlv_sts_outlook(w->sts, job->group.domain) == DLV_STS_NONE;
        /* Otherwise a dead resolver would only show when the look-up of the hosts has stalled too. */
        if (is_first && !no_policy && !dlv_lag_was_high(dlv_lane_lag(w->lane), now))
            dlv_resolver_watch_doubt(&w->resolver_watch, w->resolver, now);
        if (no_policy || is_first || job->core.urgent || job->core.phase != DLV_PHASE_READY)
            dlv_ways_decide(w, job, no_policy);
        else
            put_off(w, job);
    }
}

pr_mono dlv_policy_waits_deadline(const struct dlv_worker *w)
{
    return pr_list_empty(&w->policy_waits) ? PR_MONO_NEVER
                                           : pr_list_entry(w->policy_waits.next, struct waiter, link)->until;
}

void dlv_policy_waits_free(struct dlv_worker *w)
{
    for (struct pr_list *first; (first = pr_list_first(&w->policy_waits)) != NULL;)
        (void)end_wait(pr_list_entry(first, struct waiter, link));
}
