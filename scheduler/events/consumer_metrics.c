/* consumer_metrics.c - a table of its own, made for each scrape, because a reload adds and removes consumers. */
#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "scheduler/events/consumers.h"

enum { NAMES_MAX = 101 /* events.consumers, and "other" */ };
enum consumer_metric { BACKLOG, LAG, SENT, FAILURES, MISSED, CONSUMER_METRIC_NR };

#define METRIC(n, t, s, h) {.name = (n), .help = (h), .type = (t), .scale = (s), .names_max = NAMES_MAX, .labels = {{.name = "consumer"}}}
static const struct pr_metric_def defs[CONSUMER_METRIC_NR] = {
    [BACKLOG] = METRIC("postrider_consumer_backlog_events", PR_METRIC_GAUGE, 1, "Events of the log after the position of a consumer, in the shards whose events this node sends."),
    [LAG] = METRIC("postrider_consumer_lag_seconds", PR_METRIC_GAUGE, 1e-3, "Age of the oldest of those events."),
    [SENT] = METRIC("postrider_consumer_sent_events_total", PR_METRIC_COUNTER, 1, "Events that the far end of a consumer has confirmed."),
    [FAILURES] = METRIC("postrider_consumer_failures_total", PR_METRIC_COUNTER, 1, "Attempts of a consumer that failed."),
    [MISSED] = METRIC("postrider_consumer_missed_events_total", PR_METRIC_COUNTER, 1, "Events that the log dropped before a consumer had them."),
};

struct table {
    struct consumers *consumers;
    struct pr_arena names;
    struct pr_metric_named items[CONSUMER_METRIC_NR][NAMES_MAX];
    size_t n[CONSUMER_METRIC_NR];
};

static void on_consumer(void *data, const struct consumer_status *s)
{
    struct table *t = data;
    struct consumer_place backlog = sched_consumers_backlog(t->consumers, s);
    const uint64_t values[CONSUMER_METRIC_NR] = {backlog.behind, backlog.lag_ms, s->counts.sent, s->counts.failures, s->counts.missed};
    struct pr_slice name = pr_arena_dup(&t->names, pr_slice_str(s->name));
    for (size_t id = 0; id < CONSUMER_METRIC_NR; id++)
        if ((s->here || defs[id].type == PR_METRIC_COUNTER) && t->n[id] < NAMES_MAX)
            t->items[id][t->n[id]++] = (struct pr_metric_named){.names = {name}, .value = (int64_t)values[id]};
}

void sched_consumers_metrics(struct consumers *c, enum pr_metrics_format format, struct pr_buf *out)
{
    struct table *t = pr_new(struct table);
    t->consumers = c;
    sched_consumers_each(c, on_consumer, t);
    if (t->n[SENT] > 0) {
        struct pr_metrics *m = pr_metrics_new(defs, CONSUMER_METRIC_NR);
        for (size_t id = 0; id < CONSUMER_METRIC_NR; id++)
            (void)pr_metric_name(m, id, t->items[id], t->n[id]);
        pr_metrics_render(m, format, out);
        pr_metrics_free(m);
    }
    pr_arena_fini(&t->names);
    pr_free(t);
}
