#include "scheduler/shard/shard_internal.h"
#include "scheduler/shard/reports/inbox.h"

#include "scheduler/shard/shard_damage.h"

void sched_shard_fatal(struct shard *s, const char *text)
{
    if (s->failed)
        return;
    s->failed = true;
    s->leading = false;
    s->o.on_fatal(s->o.data, text);
}

struct bus_post *sched_shard_out(struct shard *s)
{
    if (s->out == NULL)
        s->out = sched_bus_post_new(BUS_POST_SEND);
    return s->out;
}

void sched_shard_add_growth(struct shard *s, enum sm_metric metric, unsigned l0, unsigned l1, uint64_t now,
                            uint64_t *told)
{
    if (now > *told)
        pr_metric_add(s->o.metrics, metric, l0, l1, 0, (int64_t)(now - *told));
    *told = now;
}

int sched_shard_post(struct shard *s, struct sched_shard_post *item) { return pr_worker_post(s->worker, item); }

uint64_t sched_shard_holder(struct pr_slice node, uint32_t lane)
{
    uint64_t h = pr_hash(node, 0x706f737472696465ULL) ^ pr_hash_u64(lane + 1);
    return h == 0 ? 1 : h;
}

struct sched_row sched_shard_row(const struct fsm_row *row)
{
    return (struct sched_row){
        .flow = row->flow_id,
        .key = {.due_ms = row->due_ms, .msg_id = row->msg_id, .group = row->group},
        .attempt = row->attempt,
        .n_rcpts = row->n_rcpts,
        .size_bytes = row->size_bytes,
    };
}

bool sched_shard_may_use(const struct shard *s, uint32_t level)
{
    const struct cluster_map *known = s->map != NULL ? s->map : s->o.founding;
    if (s->o.to_peer == NULL)
        return s->o.lone_level == NULL || *s->o.lone_level >= level;
    return known != NULL && known->c.feature_level >= level;
}

void sched_shard_cancel(void *data, uint32_t lane_id, const struct sched_ref *ref)
{
    struct shard *s = data;
    struct lane_facts *lane = pr_map_get(&s->lanes, lane_id);
    struct wire_attempt_ref item = {ref->msg_id, ref->group, ref->attempt_id};
    struct wire_msg m = {.type = WIRE_CANCEL, .refs = {s->o.id, s->term, &item, .n = 1}};
    if (lane != NULL)
        sched_bus_post_add(sched_shard_out(s), &lane->control, &m);
}

struct bus_post *sched_shard_gate_post(const struct shard *s, enum bus_post_kind kind)
{
    struct bus_post *p = sched_bus_post_new(kind);
    p->shard = s->o.id;
    p->term = s->term;
    return p;
}

const struct lane_facts *sched_shard_next_deliverer(const struct shard *s, size_t *it)
{
    for (const struct lane_facts *l; (l = pr_map_next(&s->lanes, it, NULL)) != NULL;)
        if (l->role == WIRE_ROLE_DELIVERER)
            return l;
    return NULL;
}

void *sched_shard_grow(void *items, size_t n, size_t *cap, size_t size)
{
    if (n < *cap)
        return items;
    *cap = PR_MAX(*cap * 2, (size_t)64);
    return pr_realloc(items, *cap * size);
}

bool sched_shard_is_damaged(const struct shard *s) { return atomic_load(&s->kv->health) != KV_SOUND; }

bool sched_shard_is_lost(const struct shard *s) { return atomic_load(&s->kv->health) == KV_LOST; }

struct stage *sched_shard_stage(struct shard *s) { return s->stage; }

struct inbox *sched_shard_inbox(struct shard *s) { return s->inbox; }

struct event_index *sched_shard_event_index(struct shard *s) { return s->event_index; }

bool sched_shard_leads(const struct shard *s) { return s->leading; }

void sched_shard_view(struct shard *s, struct sched_shard_view *ret)
{
    pthread_mutex_lock(&s->lock);
    *ret = s->view;
    pthread_mutex_unlock(&s->lock);
}
