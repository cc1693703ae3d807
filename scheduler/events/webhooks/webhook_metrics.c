#include "scheduler/events/webhooks/webhook_metrics.h"

#include "common/base/alloc.h"

enum { BEHIND, FAILING, OPEN, BYTES, SENT, DROPPED, MISSED, REQUESTS, METRIC_NR };

static const char *const results[] = {"confirmed", "failed", "cancelled", NULL};

#define METRIC(n, t, h) .name = (n), .type = (t), .help = (h)
static const struct pr_metric_def defs[METRIC_NR] = {
    [BEHIND] = {METRIC("postrider_webhooks_behind", PR_METRIC_GAUGE,
                       "Tenants' webhooks whose events are late, in the shards that this node leads.")},
    [FAILING] = {METRIC("postrider_webhooks_failing", PR_METRIC_GAUGE, "Those of them whose last request failed.")},
    [OPEN] = {METRIC("postrider_webhook_open_requests", PR_METRIC_GAUGE, "Requests to tenants' webhooks under way.")},
    [BYTES] = {METRIC("postrider_webhook_queue_bytes", PR_METRIC_GAUGE, "Memory of the events that wait for them.")},
    [SENT] = {METRIC("postrider_webhook_sent_events_total", PR_METRIC_COUNTER,
                     "Events that tenants' webhooks have confirmed.")},
    [DROPPED] = {METRIC("postrider_webhook_dropped_events_total", PR_METRIC_COUNTER,
                        "Events that a tenant's webhook did not take for as long as the log keeps them.")},
    [MISSED] = {METRIC("postrider_webhook_missed_events_total", PR_METRIC_COUNTER,
                       "Events of any tenant that the log dropped before they were read for webhooks.")},
    [REQUESTS] = {METRIC("postrider_webhook_requests_total", PR_METRIC_COUNTER,
                         "Requests to tenants' webhooks that have ended."),
                  .labels = {{.name = "result", .values = results}}},
};

void sched_webhook_metrics_write(const struct fanout_counts *c, const struct fanout_gauges *g,
                                 enum pr_metrics_format format, struct pr_buf *out)
{
    const uint64_t plain[REQUESTS] = {g->behind, g->failing, g->requests, g->bytes, c->sent, c->dropped, c->missed};
    const uint64_t by_result[] = {c->succeeded, c->failed, c->cancelled};
    struct pr_metrics *m = pr_metrics_new(defs, METRIC_NR);
    for (size_t id = 0; id < REQUESTS; id++)
        pr_metric_add(m, id, 0, 0, 0, (int64_t)plain[id]);
    for (unsigned i = 0; i < PR_ARRAY_LEN(by_result); i++)
        pr_metric_add(m, REQUESTS, i, 0, 0, (int64_t)by_result[i]);
    pr_metrics_render(m, format, out);
    pr_metrics_free(m);
}
