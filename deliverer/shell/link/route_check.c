#include "deliverer/shell/link/route_check.h"

#include "common/conf/delivery/local.h"
#include "common/mail/routing_key.h"
#include "common/mail/site.h"
#include "common/net/problems.h"
#include "deliverer/shell/connect/next_hop.h"
#include "deliverer/shell/link/jobs.h"

enum { AGAIN_URGENT_MS = 2000, AGAIN_MS = 10000, PROBLEM_AFTER_MS = 30000, OVER_AFTER_MS = 30000 };

static bool leads_to(const struct pr_config *c, const struct job *job, const struct pr_conf_route *hop,
                     struct pr_slice destination)
{
    /* The scheduler respells the domains that earlier versions stored, and may merge the destinations of users. */
    if (!pr_is_ascii(job->key) || pr_conf_is_user(pr_mail_key_transport(job->key)))
        return true;
    if (pr_slice_eq(destination, pr_config_destination(c, job->key)))
        return true;
    if (hop->kind != PR_ROUTE_MX)
        return pr_slice_eq_str(destination, hop->text);
    return job->site.len > 0 || pr_mail_is_site(destination) || pr_config_provider_named(c, destination) != NULL;
}

static void tell_operator(struct dlv_worker *w, struct pr_slice difference)
{
    struct route_check *r = &w->route_check;
    pr_mono now = pr_clock_now().mono;
    if (r->latest.ms == 0 || pr_mono_since(now, r->latest) > OVER_AFTER_MS)
        r->first = now;
    r->latest = now;
    if (pr_mono_since(now, r->first) >= PROBLEM_AFTER_MS)
        pr_problem(w->node->log, PR_PROBLEM_DELIVERER_FAILING, PR_SLICE_LIT("routes"), OVER_AFTER_MS,
                   "Mail waits because %.*s. Give all machines the same routes, and run `postrider config apply`.",
                   PR_SLICE_ARG(difference));
}

bool dlv_route_check_returns(struct dlv_worker *w, struct dlv_job *core)
{
    const struct pr_config *c = w->set->config;
    if (core == NULL)
        return false;
    struct job *job = job_of(core);
    struct pr_slice destination = dlv_dest_name(core->dest);
    size_t n_fallbacks;
    const struct pr_conf_route *fallbacks, *hop = dlv_hops_of(c, job->key, core->dest, &fallbacks, &n_fallbacks);
    if (leads_to(c, job, hop, destination))
        return false;
    tell_operator(w, pr_arena_format(&job->arena, "a scheduler routes %.*s to %.*s, and this deliverer to %s",
                                     PR_SLICE_ARG(job->key), PR_SLICE_ARG(destination),
                                     hop->kind == PR_ROUTE_MX ? "its MX hosts" : hop->text));
    const struct dlv_verdict v =
        dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_CONNECT, "4.3.5",
                        MAIL_NOT_TRIED "the scheduler and the deliverer have different routes for this mail");
    job->again_ms = core->urgent ? AGAIN_URGENT_MS : AGAIN_MS;
    dlv_lane_begin(w->lane, core);
    dlv_mail_decide_rest(&job->mail, &v);
    dlv_job_report(w, job, NULL);
    return true;
}
