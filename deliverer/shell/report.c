/* Reports deliveries: one log line per attempt (one per recipient if their results differ), counters, durations. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/delivery/replies/provider.h"
#include "common/net/problems.h"
#include "deliverer/nexthop/published.h"
#include "deliverer/shell/report.h"
#include "deliverer/shell/link/outages.h"

enum { BOTTLENECK_PROBLEM_MS = 15000 };

static const char *const statuses[MAIL_OUTCOME_NR] = {
    [MAIL_OUTCOME_DELIVERED] = "delivered", [MAIL_OUTCOME_TEMP] = "deferred",   [MAIL_OUTCOME_PERM] = "bounced",
    [MAIL_OUTCOME_ABORTED] = "aborted",     [MAIL_OUTCOME_UNKNOWN] = "unknown",
};

static enum dm_result result_of(enum mail_outcome o)
{
    switch (o) {
    case MAIL_OUTCOME_DELIVERED:
        return DM_DELIVERED;
    case MAIL_OUTCOME_PERM:
        return DM_BOUNCED;
    case MAIL_OUTCOME_TEMP:
    case MAIL_OUTCOME_ABORTED:
    case MAIL_OUTCOME_UNKNOWN:
    case MAIL_OUTCOME_NR:
        break;
    }
    return DM_DEFERRED;
}

static bool same_fate(const struct dlv_result *a, const struct dlv_result *b)
{
    return a->outcome == b->outcome && a->code == b->code && pr_slice_eq(a->enhanced, b->enhanced);
}

static void log_line(struct dlv_worker *w, const struct job *job, size_t i, size_t n_rcpts, uint64_t delay_ms)
{
    const struct dlv_result *r = &job->mail.results[i];
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(job->core.shard, job->core.ref.msg_id, id);
    pr_info(w->node->log, EV_DELIVERY, PR_S("id", id), PR_SL("rcpt", job->group.rcpts[i].address),
            PR_U("nrcpts", n_rcpts), PR_SL("dest", dlv_dest_name(job->core.dest)), PR_SL("remote", job->remote),
            PR_SL_IF("source", dlv_dest_pool(job->core.dest)), PR_SL_IF("proxy", job->proxy),
            PR_SL_IF("local", job->local), PR_S("status", statuses[r->outcome]), PR_U("code", r->code),
            PR_SL("enh", r->enhanced), PR_S("stage", pr_mail_stage_names[job->mail.stage]), PR_U("delay_ms", delay_ms),
            PR_U("attempt_ms", job->duration_ms), PR_U("attempt", job->attempt), PR_SL("tls", job->tls),
            PR_SL_IF("cipher", job->cipher),
            PR_SL_IF("cert", pr_slice_str(job->tls.len == 0 ? ""
                                          : job->verified   ? "verified"
                                                            : "unverified")),
            PR_SL_IF("tls_policy", pr_slice_str(job->conn == NULL ? "" : dlv_published_names[job->conn->tls_by])),
            PR_SL_IF("rule", job->mail.rule), PR_SL("tenant", job->envelope.tenant),
            PR_S("class", pr_mail_class_names[job->envelope.class_]), PR_SL_IF("campaign", job->envelope.campaign),
            PR_SL("reply", r->diagnostic));
}

static unsigned provider_of(const struct dlv_worker *w, const struct dlv_dest *dest)
{
    return pr_provider_label(w->set->config, w->node->metrics, dlv_dest_name(dest));
}

static unsigned provider_of_job(const struct dlv_worker *w, const struct job *job)
{
    const struct pr_config *c = w->set->config;
    struct pr_slice name = job->group.domain;
    if (pr_config_pool_relay(c, dlv_dest_pool(job->core.dest)) == NULL)
        return provider_of(w, job->core.dest);
    if (pr_config_provider(c, name) == NULL)
        name = pr_provider_of(w->set->replies, name, PR_SLICE_LIT(""));
    return pr_provider_label(c, w->node->metrics, name);
}

static void count(struct dlv_worker *w, const struct dlv_result *r, unsigned provider, unsigned pool)
{
    struct pr_slice e = r->enhanced;
    unsigned class_ = e.len > 0 ? (unsigned)(e.ptr[0] - '0') : 4, subject = 0;
    if (e.len >= 5 && e.ptr[1] == '.' && e.ptr[3] == '.' && pr_is_digit(e.ptr[2]))
        subject = (unsigned)(e.ptr[2] - '0');
    pr_metric_add(w->node->metrics, DM_DELIVERIES, result_of(r->outcome), provider, pool, 1);
    pr_metric_inc2(w->node->metrics, DM_RESPONSES, provider, dlv_dm_response(class_, subject));
}

/* It delivered nothing, so it counts nowhere. */
static void report_callout(struct dlv_worker *w, const struct job *job)
{
    const struct dlv_result *r = &job->mail.results[0];
    pr_info(w->node->log, EV_CALLOUT, PR_SL("rcpt", job->group.rcpts[0].address), PR_SL("dest", dlv_dest_name(job->core.dest)),
            PR_SL("remote", job->remote), PR_S("status", r->outcome == MAIL_OUTCOME_DELIVERED ? "exists" : statuses[r->outcome]),
            PR_U("code", r->code), PR_SL("enh", r->enhanced), PR_SL("reply", r->diagnostic));
}

void dlv_report_delivery(struct dlv_worker *w, const struct job *job)
{
    if (job->envelope.kind == MAIL_KIND_CALLOUT) {
        report_callout(w, job);
        return;
    }
    uint64_t wall = pr_clock_now().wall.ms, arrival = job->envelope.arrival.ms;
    uint64_t delay_ms = wall > arrival ? wall - arrival : 0;
    const struct dlv_result *first = NULL;
    size_t n = 0, first_at = 0;
    unsigned provider = provider_of_job(w, job);
    unsigned pool = pr_pool_label(w->set->config, w->node->metrics, dlv_dest_pool(job->core.dest));
    /* The postfix log format has a line for each recipient, because its readers count lines. */
    bool same = strcmp(w->node->config->log.format, "postfix") != 0, delivered = false;
    for (size_t i = 0; i < job->group.n_rcpts; i++) {
        const struct dlv_result *r = &job->mail.results[i];
        if (!r->decided)
            continue;
        if (first == NULL) {
            first = r;
            first_at = i;
        }
        same = same && same_fate(first, r);
        delivered = delivered || r->outcome == MAIL_OUTCOME_DELIVERED;
        count(w, r, provider, pool);
        n++;
    }
    if (first == NULL)
        return;
    if (same)
        log_line(w, job, first_at, n, delay_ms);
    for (size_t i = 0; !same && i < job->group.n_rcpts; i++)
        if (job->mail.results[i].decided)
            log_line(w, job, i, 1, delay_ms);
    enum dm_result result = delivered ? DM_DELIVERED : result_of(first->outcome);
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(job->core.shard, job->core.ref.msg_id, id);
    pr_metric_observe_for(w->node->metrics, DM_ATTEMPT_DURATION, result, 0, 0, (uint64_t)job->duration_ms * 1000, id, wall);
    if (delivered) {
        pr_metric_observe_for(w->node->metrics, DM_LATENCY, provider, 0, 0, delay_ms * 1000, id, wall);
        pr_metric_observe(w->node->metrics, DM_ATTEMPTS, 0, 0, 0, job->attempt);
    }
}

void dlv_report_connect(struct conn *c, enum dm_connect result)
{
    pr_metric_inc2(c->w->node->metrics, DM_CONNECTS, provider_of(c->w, c->core.dest), result);
}

void dlv_report_tls(struct conn *c, enum dm_tls result)
{
    static const enum dm_policy policies[] = {
        [PR_TLS_NONE] = DM_POLICY_NONE,
        [PR_TLS_OPPORTUNISTIC] = DM_POLICY_OPPORTUNISTIC,
        [PR_TLS_REQUIRED] = DM_POLICY_REQUIRED,
        [PR_TLS_VERIFIED] = DM_POLICY_VERIFIED,
        [PR_TLS_DANE] = DM_POLICY_OPPORTUNISTIC,
        [PR_TLS_DANE_ONLY] = DM_POLICY_DANE,
    };
    enum dm_policy policy = c->tls_by == PR_TLSRPT_TLSA ? DM_POLICY_DANE : c->tls_by == PR_TLSRPT_STS ? DM_POLICY_MTA_STS : policies[c->security.tls->mode];
    pr_metric_inc2(c->w->node->metrics, DM_TLS, policy, result);
}

void dlv_report_failed(struct conn *c, const struct dlv_verdict *v)
{
    pr_info(c->w->node->log, EV_CONNECTION_FAILED, PR_SL("dest", dlv_dest_name(c->core.dest)),
            PR_S("remote", c->remote), PR_S("stage", pr_mail_stage_names[v->stage]), PR_U("code", v->code),
            PR_SL("reply", v->text));
}

struct dlv_gauges { /* values already added */
    int64_t jobs[3], waiting, connections[PR_PROVIDER_LABELS + 1][DM_CONN_NR], capacity[PR_POOL_LABELS + 1];
};

/* Several workers share one gauge, so each adds only its own change. */
static void move_gauge(struct dlv_worker *w, enum dm_metric id, unsigned l0, unsigned l1, int64_t now, int64_t *told)
{
    if (now != *told)
        pr_metric_add(w->node->metrics, id, l0, l1, 0, now - *told);
    *told = now;
}

static void count_connections(struct dlv_worker *w)
{
    static const unsigned states[] = {[DLV_CONN_OPENING] = DM_CONN_CONNECTING,
                                      [DLV_CONN_IDLE] = DM_CONN_IDLE,
                                      [DLV_CONN_BUSY] = DM_CONN_ACTIVE,
                                      [DLV_CONN_CLOSING] = DM_CONN_NR};
    int64_t now[PR_PROVIDER_LABELS + 1][DM_CONN_NR + 1] = {{0}};
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->conns) {
        const struct conn *c = pr_list_entry(it, struct conn, link);
        if (c->phase != CONN_OVER)
            now[provider_of(w, c->core.dest)][states[c->core.state]]++;
    }
    for (unsigned p = 0; p <= PR_PROVIDER_LABELS; p++)
        for (unsigned i = 0; i < DM_CONN_NR; i++)
            move_gauge(w, DM_CONNECTIONS, p, i, now[p][i], &w->gauges->connections[p][i]);
}

/* The number of possible connections, counted for each pool that this lane can send from, and for mail without a pool. */
static void count_capacity(struct dlv_worker *w)
{
    const struct settings *s = w->set;
    int64_t now[PR_POOL_LABELS + 1] = {0}, may = s->lane.connections_max;
    now[pr_pool_label(s->config, w->node->metrics, PR_SLICE_LIT(""))] = may;
    for (size_t i = 0; i < s->config->n_sources; i++)
        if (s->sources[i].has)
            now[pr_pool_label(s->config, w->node->metrics, pr_slice_str(s->sources[i].conf->name))] = may;
    for (unsigned i = 0; i <= PR_POOL_LABELS; i++)
        move_gauge(w, DM_CAPACITY, i, 0, now[i], &w->gauges->capacity[i]);
}

void dlv_report_gauges(struct dlv_worker *w)
{
    struct dlv_lane_counts c;
    if (w->gauges == NULL)
        w->gauges = pr_new(struct dlv_gauges);
    dlv_lane_count(w->lane, &c);
    const size_t jobs[] = {c.ready, c.started, c.done};
    for (unsigned i = 0; i < PR_ARRAY_LEN(jobs); i++)
        move_gauge(w, DM_JOBS, i, 0, (int64_t)jobs[i], &w->gauges->jobs[i]);
    move_gauge(w, DM_WAITING, 0, 0, (int64_t)c.waiting, &w->gauges->waiting);
    count_connections(w);
    count_capacity(w);
    if (dlv_lane_is_bottleneck(w->lane, pr_clock_now().mono))
        pr_problem(w->node->log, PR_PROBLEM_PROCESSOR_LOW, PR_SLICE_LIT("delivery"), BOTTLENECK_PROBLEM_MS,
                   "This machine is the bottleneck: mail waits for processor time, not for its receivers. Transactional mail and open "
                   "connections go first. Add processors, or a deliverer on another machine.");
    dlv_outages_tell(w);
    struct pr_slice tenant = dlv_lane_over_share(w->lane);
    if (tenant.len > 0)
        pr_problem_over_share(w->node->log, tenant, "outgoing connections");
}
