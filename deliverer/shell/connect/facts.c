#include "deliverer/shell/connect/facts.h"

#include "common/conf/delivery/pool_relay.h"
#include "common/delivery/replies/treatment.h"
#include "deliverer/core/pushback.h"
#include "deliverer/shell/connect/attempt_internal.h"
#include "deliverer/shell/connect/recording.h"
#include "deliverer/shell/link/hearing.h"
#include "deliverer/shell/message/names.h"

static enum dlv_hop hop_of(const struct conn *c, const struct job *job)
{
    const struct pr_hop_kind *kind = pr_route_kind(c->hop);
    if (kind->agent && !kind->refuses)
        return kind->as_user ? DLV_HOP_USER : DLV_HOP_AGENT;
    if (c->lmtp || pr_conf_is_filter(job->group.domain))
        return DLV_HOP_MAILBOXES;
    if (c->hop->kind == PR_ROUTE_MX)
        return pr_config_provider(c->set->config, dlv_dest_name(job->core.dest)) != NULL ? DLV_HOP_PROVIDER
                                                                                         : DLV_HOP_MX;
    const struct pr_conf_route *route = pr_config_route(c->set->config, job->group.domain);
    bool any_domain = route->kind == PR_ROUTE_MX || pr_slice_eq_str(pr_slice_str(route->domain), "*");
    bool may_be_inbound = !job->envelope.submitted && !pr_slice_eq(job->key, job->group.domain); /* by a transport */
    return any_domain && !may_be_inbound ? DLV_HOP_RELAY : DLV_HOP_MX;
}

static const struct refusal_facts *read_refusals(const struct dlv_worker *w, struct job *job)
{
    struct refusal_facts *all = NULL;
    for (size_t i = 0; i < job->group.n_rcpts; i++) {
        const struct dlv_result *r = &job->mail.results[i];
        if (r->code < 400)
            continue;
        if (all == NULL)
            all = pr_arena_zalloc(&job->arena, job->group.n_rcpts * sizeof *all);
        all[i] = pr_refusal_read(w->set->replies, &(struct pr_refusal){r->stage, r->code, job->remote, r->enhanced,
                                                                       r->diagnostic, job->group.rcpts[i].address});
    }
    return all;
}

struct dlv_attempt dlv_attempt_facts(const struct dlv_worker *w, struct job *job, const struct conn *c)
{
    const struct pr_now now = pr_clock_now();
    const struct dlv_dest *d = job->core.dest;
    struct dlv_attempt a = {
        .mail = &job->mail,
        .refusals = read_refusals(w, job),
        .names = {.destination = dlv_dest_name(d), .source = dlv_dest_pool(d)},
        .number = job->attempt,
        .age_ms = now.wall.ms - PR_MIN(now.wall.ms, job->envelope.arrival.ms),
        .started = job->started,
        .wait_ms = job->again_ms,
        .soft_bounce = w->set->config->soft_bounce,
    };
    if (c == NULL)
        return a;
    if (job->mail.wait_ms > 0)
        dlv_job_names(w, job, &job->arena, &a.names);
    a.rule = dlv_rule_named(c, job->mail.rule);
    a.hop = hop_of(c, job);
    a.in_pool = pr_config_pool_relay(c->set->config, dlv_dest_pool(d)) != NULL;
    a.many_domains = dlv_job_has_shared_dest(job);
    a.login_failed = c->attempt != NULL && c->attempt->login_failed;
    a.way_failed = c->proxy_failed;
    a.stranded = c->core.stranded;
    a.changed_family = job->changed_family;
    a.learns = dlv_conn_learns(c);
    a.stalled = dlv_dest_is_stalled(d, now.mono);
    a.has_limit = dlv_dest_means_volume(d, REFUSAL_UNKNOWN, now.mono);
    a.early_retry_ms = dlv_dest_early_retry_ms(d, a.number, a.age_ms, now.mono);
    return a;
}
