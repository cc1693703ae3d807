/* Reports deliveries: one log line per attempt (one per recipient if their results differ), counters, durations. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/delivery/replies/provider.h"
#include "common/mail/timeliness.h"
#include "common/net/causes.h"
#include "deliverer/nexthop/published.h"
#include "deliverer/shell/report.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/link/outages.h"

enum { BOTTLENECK_PROBLEM_MS = 15000, REFUSAL_PROBLEM_MS = 2 * 3600 * 1000 };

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

/* What a relay refuses has never reached the recipient's provider. */
static unsigned provider_of_job(const struct dlv_worker *w, const struct job *job, enum mail_outcome outcome)
{
    const struct pr_config *c = w->set->config;
    struct pr_slice name = job->group.domain;
    if (outcome != MAIL_OUTCOME_DELIVERED || pr_config_pool_relay(c, dlv_dest_pool(job->core.dest)) == NULL)
        return provider_of(w, job->core.dest);
    if (pr_config_provider(c, name) == NULL)
        name = pr_provider_of(w->set->replies, name, PR_SLICE_LIT(""));
    return pr_provider_label(c, w->node->metrics, name);
}

static void count(struct dlv_worker *w, const struct job *job, const struct dlv_result *r)
{
    unsigned provider = provider_of_job(w, job, r->outcome);
    unsigned pool = pr_pool_label(w->set->config, w->node->metrics, dlv_dest_pool(job->core.dest));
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

static uint64_t cause_of(const struct job *job)
{
    return pr_hash(dlv_dest_name(job->core.dest), pr_hash(dlv_dest_pool(job->core.dest), 0));
}

/* The list of problems is short, and small domains must not fill it. */
static struct pr_slice subject_of(const struct job *job, bool always_serious)
{
    return always_serious ? dlv_dest_name(job->core.dest) : PR_SLICE_LIT("other destinations");
}

void dlv_report_refusing(const struct dlv_worker *w, const struct job *job, bool always_serious, struct pr_slice reply)
{
    const struct pr_cause c = {PR_PROBLEM_MAIL_REFUSED, subject_of(job, always_serious), cause_of(job),
                               REFUSAL_PROBLEM_MS, always_serious ? PR_SERIOUS : PR_BY_SHARE};
    pr_cause(w->node->log, c, "%.*s refuses message after message, and that mail stays queued. Last reply: %.*s",
             PR_SLICE_ARG(dlv_dest_name(job->core.dest)), PR_SLICE_ARG(reply));
}

void dlv_report_accepting(const struct dlv_worker *w, const struct job *job)
{
    pr_cause_end(w->node->log, PR_PROBLEM_MAIL_REFUSED, subject_of(job, true), cause_of(job));
    pr_cause_end(w->node->log, PR_PROBLEM_MAIL_REFUSED, subject_of(job, false), cause_of(job));
}

/* Each message counts once for the severity of problems: when it has no earlier result. */
static void count_if_new(const struct dlv_worker *w, const struct job *job, size_t i)
{
    if (job->attempt == 1 && job->group.rcpts[i].diagnostic.len == 0)
        pr_causes_count_mail(w->node->log, job->mail.results[i].outcome == MAIL_OUTCOME_TEMP ? cause_of(job) : 0);
}

static void send_interim(struct conn *c, const struct job *job, struct wire_result r)
{
    r.ref = (struct wire_attempt_ref){job->core.ref.msg_id, job->core.ref.group, job->core.ref.attempt_id};
    r.source = dlv_dest_pool(job->core.dest);
    if (pr_slice_eq_str(r.remote, c->remote)) {
        r.tls = pr_slice_str(c->tls);
        r.local = pr_slice_str(dlv_conn_left_from(c));
    }
    const struct wire_msg m = {.type = WIRE_RESULT, .results = {job->core.shard, job->core.term, &r, 1, true}};
    dlv_link_send(dlv_link_leader(c->w, job->core.shard), false, &m);
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(job->core.shard, job->core.ref.msg_id, id);
    pr_info(c->w->node->log, EV_TRYING_AGAIN, PR_S("id", id), PR_U("nrcpts", r.n_rcpts),
            PR_SL("dest", dlv_dest_name(job->core.dest)), PR_SL("remote", r.remote),
            PR_S("stage", pr_mail_stage_names[r.stage]), PR_SL("reply", r.rcpts[0].diagnostic));
}

void dlv_report_retry(struct conn *c, const struct job *job, const struct dlv_result *results, const char *remote)
{
    struct wire_rcpt_result rcpts[DLV_RCPTS_MAX];
    struct wire_result out = {.rcpts = rcpts, .remote = pr_slice_str(remote)};
    for (uint32_t i = 0; i < job->group.n_rcpts && job->envelope.kind != MAIL_KIND_CALLOUT; i++) {
        const struct dlv_result *r = &results[i], *own = &job->mail.results[i];
        if (!r->decided || (r->outcome != MAIL_OUTCOME_TEMP && r->outcome != MAIL_OUTCOME_UNKNOWN) ||
            (r != own && own->decided && r->diagnostic.ptr == own->diagnostic.ptr))
            continue;
        count(c->w, job, r);
        out.stage = PR_MAX(out.stage, r->stage);
        rcpts[out.n_rcpts++] = (struct wire_rcpt_result){i, r->outcome, r->code, r->enhanced, .diagnostic = r->diagnostic};
    }
    if (out.n_rcpts > 0)
        send_interim(c, job, out);
}

void dlv_report_session_retry(struct conn *c, struct job *job, const struct dlv_verdict *v)
{
    /* A reply to the content is about the message before this one. */
    if (v->code < 400 || v->stage < MAIL_STAGE_MAIL || v->stage == MAIL_STAGE_BODY)
        return;
    struct dlv_mail refused;
    dlv_mail_init(&refused, &job->envelope, &job->group, &job->arena);
    dlv_mail_decide_rest(&refused, v);
    dlv_report_retry(c, job, refused.results, c->remote);
}

static bool is_untried(const struct dlv_result *r)
{
    return r->code == 0 && pr_slice_starts(r->diagnostic, PR_SLICE_LIT(MAIL_NOT_TRIED));
}

static void log_untried(struct dlv_worker *w, const struct job *job, const struct dlv_result *r)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(job->core.shard, job->core.ref.msg_id, id);
    pr_info(w->node->log, EV_NOT_TRIED, PR_S("id", id), PR_SL("rcpt", job->group.rcpts[r - job->mail.results].address),
            PR_SL("dest", dlv_dest_name(job->core.dest)), PR_SL_IF("source", dlv_dest_pool(job->core.dest)),
            PR_SL("reason", pr_slice_from(r->diagnostic, strlen(MAIL_NOT_TRIED))));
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
    /* The postfix log format has a line for each recipient, because its readers count lines. */
    bool same = strcmp(w->node->config->log.format, "postfix") != 0, delivered = false;
    for (size_t i = 0; i < job->group.n_rcpts; i++) {
        const struct dlv_result *r = &job->mail.results[i];
        if (!r->decided)
            continue;
        count_if_new(w, job, i);
        if (is_untried(r)) {
            log_untried(w, job, r);
            continue;
        }
        if (first == NULL) {
            first = r;
            first_at = i;
        }
        same = same && same_fate(first, r);
        delivered = delivered || r->outcome == MAIL_OUTCOME_DELIVERED;
        count(w, job, r);
        n++;
    }
    if (first == NULL)
        return;
    if (same)
        log_line(w, job, first_at, n, delay_ms);
    for (size_t i = 0; !same && i < job->group.n_rcpts; i++)
        if (job->mail.results[i].decided && !is_untried(&job->mail.results[i]))
            log_line(w, job, i, 1, delay_ms);
    enum dm_result result = delivered ? DM_DELIVERED : result_of(first->outcome);
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(job->core.shard, job->core.ref.msg_id, id);
    pr_metric_observe_for(w->node->metrics, DM_ATTEMPT_DURATION, result, 0, 0, (uint64_t)job->duration_ms * 1000, id, wall);
    if (delivered) {
        unsigned provider = provider_of_job(w, job, MAIL_OUTCOME_DELIVERED);
        uint64_t due = PR_MAX(arrival, job->envelope.timing.release.ms), latency_us = (wall - PR_MIN(wall, due)) * 1000;
        pr_metric_observe_for(w->node->metrics, DM_LATENCY, provider, 0, 0, latency_us, id, wall);
        unsigned class_ = mail_class_counted(job->envelope.class_, job->envelope.sender.len > 0);
        pr_metric_observe_for(w->node->metrics, DM_CLASS_LATENCY, class_, 0, 0, latency_us, id, wall);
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
