#include "deliverer/shell/message/domain_keys.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/suppression.h"
#include "common/link/customers.h"
#include "common/mail/mime/signers.h"
#include "common/mail/silence.h"
#include "common/net/problems.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/message/contents.h"
#include "deliverer/shell/message/signing.h"
#include "deliverer/shell/message/unpacking.h"

enum { UNKNOWN_AGAIN_MS = 3000, UNUSABLE_AGAIN_MS = 10000, PROBLEM_MS = 30000, NEWS_MS = 3000 };

struct waiter {
    struct pr_list link;
    struct dlv_worker *w;
    struct job *job;
    struct cust_ask ask;
};

struct dlv_domain_keys {
    struct dlv_parsed_keys parsed;
    struct pr_list waiters;
    /* The last question got no answer. Waiting jobs use up their destination's credit, so only one waits now. */
    bool unanswered;
};

/* again_ms 0: it counts as an attempt, so that events tell the tenant, and follows the schedule of retries. */
static void put_off(struct dlv_worker *w, struct job *job, uint64_t again_ms, const char *why)
{
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_CONNECT,
                                           again_ms > 0 ? "4.7.5" : "4.7.1", "");
    v.text = pr_arena_format(&job->arena, "%sDKIM: the sending domain %.*s %s", again_ms > 0 ? MAIL_NOT_TRIED : "",
                             PR_SLICE_ARG(pr_mail_signers_stored(job->envelope.signers)), why);
    job->again_ms = again_ms;
    pr_metric_inc1(w->node->metrics, DM_DKIM_MESSAGES, DM_DKIM_KEY);
    if (job->core.phase == DLV_PHASE_READY)
        dlv_lane_begin(w->lane, &job->core);
    dlv_mail_decide_rest(&job->mail, &v);
    dlv_job_report(w, job, NULL);
}

static void put_off_unanswered(struct dlv_worker *w, struct job *job)
{
    put_off(w, job, UNKNOWN_AGAIN_MS, "cannot be looked up now");
}

/* False: the job is decided. */
static bool take_answer(struct dlv_worker *w, struct job *job, const struct cust_ask *ask)
{
    const struct cust_object *o = ask->object;
    if (ask->state == CUST_UNKNOWN) {
        pr_problem(w->node->log, PR_PROBLEM_MAIL_STUCK, PR_SLICE_LIT("sending domains"), PROBLEM_MS,
                   "Mail from sending domains waits for its DKIM keys: no scheduler with a current replica of shard 0 "
                   "answers. Other "
                   "mail is not affected.");
        put_off_unanswered(w, job);
        return false;
    }
    /* The ingress has checked the owner, but the domain may have moved since. */
    if (ask->state == CUST_NONE || o->as_domain.state == CUST_DOMAIN_PENDING ||
        !pr_own_tenants_share(pr_conf_own_tenants(w->set->config), o->tenant, job->envelope.tenant)) {
        /* The ingress may have heard of its verification sooner, and the first mail must not lose a retry to that. */
        if (pr_clock_now().wall.ms < job->envelope.arrival.ms + NEWS_MS)
            put_off(w, job, NEWS_MS, "is not known here yet");
        else
            put_off(w, job, 0, "is no longer a verified domain of the tenant");
        return false;
    }
    job->domain = dlv_parsed_keys_get(&w->domain_keys->parsed, o, w->set->shares.keys);
    if (job->domain->key == NULL && !dlv_signing_has_keys_for(w->set->signing, o->name)) {
        pr_problem(w->node->log, PR_PROBLEM_MASTER_KEY, PR_SLICE_LIT("signing"), PROBLEM_MS,
                   "Mail from the sending domain %.*s waits: the schedulers cannot decrypt its DKIM key.",
                   PR_SLICE_ARG(o->name));
        put_off(w, job, UNUSABLE_AGAIN_MS, "has no key that can be used: is its master key missing?");
        return false;
    }
    return true;
}

static struct job *end_wait(struct waiter *x)
{
    struct job *job = x->job;
    pr_list_remove(&x->link);
    pr_free(x);
    return job;
}

static void on_answer(struct cust_ask *ask)
{
    struct waiter *x = ask->owner;
    struct dlv_worker *w = x->w;
    w->domain_keys->unanswered = ask->state == CUST_UNKNOWN;
    bool has_key = take_answer(w, x->job, ask);
    struct job *job = end_wait(x);
    if (!has_key)
        return;
    bool waits = dlv_lane_requeue(w->lane, &job->core, true, pr_clock_now().mono);
    pr_assert(waits); /* it has had no connection yet */
    if (job->core.waits_in != NULL) {
        dlv_unpacking_expect(w, job);
        dlv_contents_wait(w, job);
    }
    dlv_worker_touch(w);
}

static struct dlv_domain_keys *keys_of(struct dlv_worker *w)
{
    if (w->domain_keys == NULL) {
        w->domain_keys = pr_new(struct dlv_domain_keys);
        dlv_parsed_keys_init(&w->domain_keys->parsed, pr_random_seed());
        pr_list_init(&w->domain_keys->waiters);
    }
    return w->domain_keys;
}

void dlv_domain_keys_expect(struct dlv_worker *w, struct job *job)
{
    struct pr_slice name = pr_mail_signers_stored(job->envelope.signers);
    if (name.len == 0 || pr_conf_is_filter(job->group.domain))
        return;
    struct dlv_domain_keys *k = keys_of(w);
    struct waiter *x = pr_new(struct waiter);
    *x = (struct waiter){.w = w, .job = job, .ask = {.answered = on_answer, .owner = x}};
    if (pr_customers_ask(w->customers, CUST_DOMAIN, name, &x->ask) != CUST_WAIT) {
        (void)take_answer(w, job, &x->ask);
    } else if (k->unanswered && !pr_list_empty(&k->waiters)) {
        pr_customers_cancel(w->customers, &x->ask);
        put_off_unanswered(w, job);
    } else {
        dlv_lane_begin(w->lane, &job->core); /* out of the line, so that the jobs behind it go on */
        pr_list_push_back(&k->waiters, &x->link);
        return;
    }
    pr_free(x);
}

void dlv_domain_keys_give_up(struct dlv_worker *w)
{
    for (struct pr_list *first; w->domain_keys != NULL && (first = pr_list_first(&w->domain_keys->waiters)) != NULL;) {
        struct waiter *x = pr_list_entry(first, struct waiter, link);
        pr_customers_cancel(w->customers, &x->ask);
        put_off_unanswered(w, end_wait(x));
    }
}

void dlv_domain_keys_free(struct dlv_worker *w)
{
    struct dlv_domain_keys *k = w->domain_keys;
    if (k == NULL)
        return;
    dlv_parsed_keys_fini(&k->parsed);
    pr_free(k);
    w->domain_keys = NULL;
}
