/* /livez, /readyz, /startupz, /metrics. They read what the workers publish and take no lock that could delay a message. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/http/exposition.h"
#include "common/http/probes.h"
#include "common/daemon/daemon_bus.h"
#include "common/daemon/logfd.h"
#include "common/net/problems.h"
#include "ingress/shell/milter/milter_pool.h"
#include "ingress/shell/node_internal.h"
#include "ingress/shell/deliverability/senders.h"

enum { ALIVE_MS = 10000, RELOAD_MS = 20000, SLOW_COMMIT_US = 1000000, COMMIT_MAX_US = 5000000 };

static bool threads_alive(const struct node *n)
{
    for (unsigned i = 0; i < n->n_workers; i++)
        if (!ing_worker_alive(n->workers[i], ALIVE_MS))
            return false;
    return true;
}

/* Returns NULL if each thread can hand messages to the queue, else the reason. */
static const char *intake_reason(const struct node *n)
{
    static const char *const reasons[] = {
        [ING_INTAKE_OPEN] = NULL, [ING_INTAKE_NO_LEADER] = "no_leader", [ING_INTAKE_REFUSED] = "queue_limit",
        [ING_INTAKE_DISK_FULL] = "disk"};
    const char *reason = NULL;
    for (unsigned i = 0; i < n->n_workers && reason == NULL; i++)
        reason = reasons[atomic_load(&ing_worker_state(n->workers[i])->intake)];
    return reason;
}

static bool commits(const struct node *n)
{
    for (unsigned i = 0; i < n->n_workers; i++)
        if (atomic_load_explicit(&ing_worker_state(n->workers[i])->quickest_us, memory_order_relaxed) > COMMIT_MAX_US)
            return false;
    return true;
}

/* The lowest number that any thread sees. */
static size_t writable(const struct node *n, size_t *ret_shards)
{
    size_t least = SIZE_MAX;
    *ret_shards = 0;
    for (unsigned i = 0; i < n->n_workers; i++) {
        const struct worker_state *s = ing_worker_state(n->workers[i]);
        least = PR_MIN(least, atomic_load_explicit(&s->writable, memory_order_relaxed));
        *ret_shards = PR_MAX(*ret_shards, atomic_load_explicit(&s->shards, memory_order_relaxed));
    }
    return least == SIZE_MAX ? 0 : least;
}

static bool listening(const struct node *n)
{
    for (unsigned i = 0; i < n->n_workers; i++)
        if (!atomic_load(&ing_worker_state(n->workers[i])->listening))
            return false;
    return true;
}

static void on_livez(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct pr_http_check check = {"threads-alive", threads_alive(data) ? NULL : "stuck", NULL};
    pr_http_probe(req, &check, 1, out);
}

static void on_readyz(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct node *n = data;
    size_t shards, can = writable(n, &shards);
    char text[64];
    struct pr_buf silent = {NULL, 0, 0};
    ing_milter_board_text(n->shared.milters, &silent);
    (void)snprintf(text, sizeof text, "%zu of %zu shards take mail", can, shards);
    const struct pr_http_check checks[] = {
        {"threads-alive", threads_alive(n) ? NULL : "stuck", NULL},
        {"not-stopping", atomic_load(&n->stopping) ? "stopping" : NULL, NULL},
        {"queue-reachable", intake_reason(n), text},
        {"queue-commits", commits(n) ? NULL : "slow_commit", NULL},
        {"listening", listening(n) ? NULL : "not_listening", NULL},
        {"memory", budget_full(&n->shared.budget) ? "memory" : NULL, NULL},
        /* Another server would not help, and some mail may need none of them: this one stays ready. */
        {"filters", NULL, silent.len > 0 ? pr_buf_cstr(&silent) : NULL},
    };
    pr_http_probe(req, checks, PR_ARRAY_LEN(checks), out);
    pr_buf_fini(&silent);
}

static void pressure_metrics(const struct node *n, struct pr_metrics *m)
{
    bool no_leader = false, refused = false, disk = false, slow = false;
    int64_t pending = 0;
    for (unsigned i = 0; i < n->n_workers; i++) {
        const struct worker_state *s = ing_worker_state(n->workers[i]);
        int intake = atomic_load(&s->intake);
        no_leader |= intake == ING_INTAKE_NO_LEADER;
        refused |= intake == ING_INTAKE_REFUSED;
        disk |= intake == ING_INTAKE_DISK_FULL;
        slow |= atomic_load_explicit(&s->oldest_us, memory_order_relaxed) > SLOW_COMMIT_US;
        pending += (int64_t)atomic_load_explicit(&s->pending, memory_order_relaxed);
    }
    pr_metric_set(m, IM_BACKPRESSURE, IM_PRESSURE_NO_LEADER, 0, 0, no_leader);
    pr_metric_set(m, IM_BACKPRESSURE, IM_PRESSURE_QUEUE_LIMIT, 0, 0, refused);
    pr_metric_set(m, IM_BACKPRESSURE, IM_PRESSURE_DISK, 0, 0, disk);
    pr_metric_set(m, IM_BACKPRESSURE, IM_PRESSURE_SLOW, 0, 0, slow);
    pr_metric_set(m, IM_BACKPRESSURE, IM_PRESSURE_MEMORY, 0, 0, budget_full(&n->shared.budget));
    pr_metric_set(m, IM_PENDING, 0, 0, 0, pending);
}

static void on_metrics(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct node *n = data;
    struct pr_metrics *m = n->shared.metrics;
    uint64_t levels[PR_LOG_LEVEL_NR], dropped;
    pr_daemon_bus_metrics(n->shared.bus, m, IM_BUS_REFUSED);
    pr_logfd_counts(n->shared.log, levels, &dropped);
    for (unsigned i = 0; i < PR_LOG_LEVEL_NR; i++)
        pr_metric_set(m, IM_LOG_MESSAGES, i, 0, 0, (int64_t)levels[i]);
    pr_metric_set(m, IM_LOG_DROPPED, 0, 0, 0, (int64_t)dropped);
    size_t shards, can = writable(n, &shards);
    pr_metric_set(m, IM_SHARDS, 0, 0, 0, (int64_t)can);
    pr_metric_set(m, IM_SHARDS, 1, 0, 0, (int64_t)(shards - can));
    pressure_metrics(n, m);
    pr_metric_set(m, IM_MEMORY, 0, 0, 0, (int64_t)budget_used(&n->shared.budget));
    pr_metric_set(m, IM_CONFIG_RELOADS, 0, 0, 0, (int64_t)pr_daemon_reloads(n->daemon));
    pr_metric_set(m, IM_CONFIG_RELOADS, 1, 0, 0, (int64_t)pr_daemon_reload_failures(n->daemon) + atomic_load(&n->policy_failures));
    pr_problems_metrics(n->shared.log, pr_http_metrics_format(req), &out->body);
    pr_http_metrics(req, m, out);
}

/* Dialogues contain addresses, so only clients of the unix socket may read them. */
static void on_dialogue(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct node *n = data;
    uint64_t after;
    if (pr_http_reads_on(req, &after, out))
        pr_dialogues_write(n->shared.dialogues, after, pr_slice_str(pr_http_query(req, "peer")), &out->body);
}

/* Faults that messages had because of us: domains are not for everybody who may read metrics. */
static void on_faults(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct node *n = data;
    if (pr_http_is_local(req, out))
        ing_senders_list(n->shared.senders, &out->body);
}

static void on_reload(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct node *n = data;
    if (pr_http_is_local(req, out) && pr_daemon_reload(n->daemon, RELOAD_MS, &out->body) != 0)
        pr_http_error(out, 503, "not_now", "it is stopping, or too busy to read its configuration");
}

const struct pr_http_route ing_node_routes[] = {
    {"GET", "/livez", on_livez},           {"GET", "/readyz", on_readyz},
    {"GET", "/startupz", on_livez}, /* served only once all threads run, so it can answer at once */
    {"GET", "/metrics", on_metrics},       {"GET", "/api/v1/dialogue", on_dialogue},
    {"GET", "/api/v1/sender-faults", on_faults},
    {"POST", "/api/v1/config", on_reload},
};
const size_t ing_node_n_routes = PR_ARRAY_LEN(ing_node_routes);
