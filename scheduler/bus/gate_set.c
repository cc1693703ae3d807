#include "scheduler/bus/gate_set.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "scheduler/bus/gate_server.h"
#include "scheduler/state/metrics.h"

struct gate_set {
    struct gate_server *gates[WIRE_SHARDS_MAX]; /* NULL: another node leads the shard */
    struct pr_config *config;
    struct pr_log *log;
    struct pr_metrics *metrics;
    int (*to_shard)(void *data, uint32_t shard, struct sched_shard_post *item);
    void *data;
    uint32_t n_shards;
    pr_mono counted;
    struct gate_counts sums; /* of the round under way */
    uint32_t counting, cursor; /* where it goes on: gate, and destination in it */
};

enum { COUNT_EVERY_MS = 1000, COUNT_LOOKS = 16384 };

struct gate_set *sched_gate_set_new(const struct bus_server_options *o)
{
    struct gate_set *s = pr_new(struct gate_set);
    s->config = pr_config_ref(o->config);
    s->log = o->log;
    s->metrics = o->metrics;
    s->to_shard = o->to_shard;
    s->data = o->data;
    return s;
}

void sched_gate_set_free(struct gate_set *s)
{
    if (s == NULL)
        return;
    for (uint32_t i = 0; i < s->n_shards; i++)
        sched_gate_server_free(s->gates[i]);
    pr_config_unref(s->config);
    pr_free(s);
}

void sched_gate_set_shards(struct gate_set *s, uint32_t n_shards) { s->n_shards = n_shards; }

void sched_gate_set_config(struct gate_set *s, struct pr_config *config, struct pr_now now)
{
    pr_config_unref(s->config);
    s->config = pr_config_ref(config);
    for (uint32_t i = 0; i < s->n_shards; i++)
        if (s->gates[i] != NULL)
            sched_gate_server_config(s->gates[i], config, now);
}

void sched_gate_set_lead(struct gate_set *s, const struct bus_post *lead, struct pr_now now)
{
    struct gate_server_options o = {
        .config = s->config,
        .log = s->log,
        .shard = lead->shard,
        .n_shards = s->n_shards,
        .term = lead->term,
        .to_shard = s->to_shard,
        .data = s->data,
        .members = lead->members,
        .n_members = lead->n_members,
    };
    sched_gate_set_end(s, lead->shard);
    s->gates[lead->shard] = sched_gate_server_new(&o, pr_random_seed(), now);
    sched_gate_server_suspend(s->gates[lead->shard], lead, now, NULL);
    sched_gate_server_silence(s->gates[lead->shard], lead, now, NULL);
}

void sched_gate_set_end(struct gate_set *s, uint32_t shard)
{
    sched_gate_server_free(s->gates[shard]);
    s->gates[shard] = NULL;
}

bool sched_gate_set_lane_up(struct gate_set *s, uint32_t shard, uint64_t term, const struct lane_facts *lane,
                            struct pr_now now)
{
    struct gate_server *g = s->gates[shard];
    if (g == NULL || sched_gate_server_term(g) != term)
        return false;
    sched_gate_server_lane_up(g, lane, now);
    return true;
}

void sched_gate_set_lane_down(struct gate_set *s, const struct lane_facts *lane)
{
    for (uint32_t i = 0; i < s->n_shards; i++)
        if (s->gates[i] != NULL)
            sched_gate_server_lane_down(s->gates[i], lane);
}

int sched_gate_set_request(struct gate_set *s, const struct lane_facts *lane, const struct wire_gate_req *req,
                           struct pr_now now, struct bus_post *out)
{
    struct gate_server *g = req->shard < s->n_shards ? s->gates[req->shard] : NULL;
    if (g == NULL)
        return PR_ENOTFOUND;
    if (!sched_gate_server_knows(g, lane))
        return PR_EAGAIN;
    sched_gate_server_request(g, lane, req, now, out);
    return 0;
}

static void tell_counts(const struct gate_set *s, const struct gate_counts *c)
{
    pr_metric_set(s->metrics, SM_QUEUE_DESTINATIONS, 0, 0, 0, c->normal);
    pr_metric_set(s->metrics, SM_QUEUE_DESTINATIONS, 1, 0, 0, c->backoff);
    pr_metric_set(s->metrics, SM_QUEUE_DESTINATIONS, 2, 0, 0, c->suspended);
    for (unsigned i = 0; i <= PR_POOL_LABELS; i++)
        pr_metric_set(s->metrics, SM_WANTED_CONNECTIONS, i, 0, 0, c->wants[i]);
    for (unsigned i = 0; i < SM_LIMIT_NR; i++)
        for (unsigned p = 0; p <= PR_PROVIDER_LABELS; p++)
            pr_metric_set(s->metrics, SM_THROTTLED, i, p, 0, c->throttled[i][p]);
}

/* Counts some thousand destinations a second, because all gates share this thread with the mail. With more of them the gauges are
 * older. */
static void count(struct gate_set *s, struct pr_now now)
{
    size_t looks = COUNT_LOOKS;
    for (; s->counting < s->n_shards; s->counting++, s->cursor = 0)
        if (s->gates[s->counting] != NULL &&
            !sched_gate_server_count(s->gates[s->counting], s->metrics, &s->cursor, &looks, &s->sums, now))
            return;
    tell_counts(s, &s->sums);
    s->sums = (struct gate_counts){0};
    s->counting = s->cursor = 0;
}

void sched_gate_set_tick(struct gate_set *s, struct pr_now now, struct bus_post *out)
{
    for (uint32_t i = 0; i < s->n_shards; i++)
        if (s->gates[i] != NULL)
            sched_gate_server_tick(s->gates[i], now, out);
    if (pr_mono_since(now.mono, s->counted) < COUNT_EVERY_MS)
        return;
    s->counted = now.mono;
    count(s, now);
}

void sched_gate_set_flush(struct gate_set *s, const char *destination, struct pr_now now, struct bus_post *out)
{
    for (uint32_t i = 0; i < s->n_shards; i++)
        if (s->gates[i] != NULL)
            sched_gate_server_flush(s->gates[i], destination, now, out);
}

void sched_gate_set_suspend(struct gate_set *s, const struct bus_post *p, struct pr_now now, struct bus_post *out)
{
    struct gate_server *g = s->gates[p->shard];
    if (g != NULL && sched_gate_server_term(g) == p->term)
        (p->kind == BUS_POST_SILENCE ? sched_gate_server_silence : sched_gate_server_suspend)(g, p, now, out);
}

void sched_gate_set_records(struct gate_set *s, const struct bus_post *p, struct pr_now now, struct bus_post *out)
{
    struct gate_server *g = s->gates[p->shard];
    if (g != NULL && sched_gate_server_term(g) == p->term)
        sched_gate_server_records(g, p, now, out);
}

size_t sched_gate_set_view(struct gate_set *s, struct bus_gate_view *out, size_t max, struct pr_now now)
{
    size_t n = 0;
    for (uint32_t i = 0; i < s->n_shards && n < max; i++)
        if (s->gates[i] != NULL)
            n += sched_gate_server_view(s->gates[i], out + n, max - n, now);
    return n;
}
