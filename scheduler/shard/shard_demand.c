#include "scheduler/shard/shard_demand.h"

#include "common/base/alloc.h"
#include "scheduler/core/demand.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_raft.h"
#include "scheduler/state/source_book.h"

struct lane_items {
    SHARD_ARRAY(struct wire_demand_item) list;
};

/* What leaves at the end of the turn. */
struct shard_demand {
    struct pr_map by_lane; /* struct lane_items */
    struct pr_arena names;
};

static void add(struct shard *s, const uint32_t *lanes, size_t n, const struct wire_demand_item *item)
{
    for (size_t i = 0; i < n; i++) {
        struct lane_items *items = pr_map_get(&s->demand->by_lane, lanes[i]);
        if (items == NULL) {
            items = pr_new(struct lane_items);
            (void)pr_map_put(&s->demand->by_lane, lanes[i], items);
        }
        *SHARD_APPEND(items->list) = *item;
    }
}

void sched_shard_demand(void *data, const struct sched_dest_ref *dest, uint32_t backlog, uint32_t weight)
{
    struct shard *s = data;
    sched_shard_keep_alive(s);
    if (sched_shard_site_awaited(s, dest->destination))
        return;
    struct sched_demand_marks marks = sched_demand_marks(s->sched, dest);
    struct sched_demand_lanes to = sched_demand_lanes(s->sched);
    struct wire_demand_item item = {.destination = pr_arena_dup(&s->demand->names, dest->destination),
                                    .pool = pr_arena_dup(&s->demand->names, dest->pool)};
    add(s, to.dropped, to.n_dropped, &item);
    item.backlog = backlog;
    item.weight = weight;
    item.urgent = marks.urgent;
    item.asks_why = marks.asks_why;
    item.mailing = marks.mailing;
    add(s, to.told, to.n_told, &item);
}

static void init(struct shard *s) { pr_map_init(&s->demand->by_lane, 0); }

static void forget(struct shard *s)
{
    size_t it = 0;
    for (struct lane_items *items; (items = pr_map_next(&s->demand->by_lane, &it, NULL)) != NULL;) {
        pr_free(items->list.items);
        pr_free(items);
    }
    pr_map_fini(&s->demand->by_lane);
    pr_arena_fini(&s->demand->names);
}

static void flush(struct shard *s)
{
    size_t it = 0;
    uint64_t id;
    if (pr_map_count(&s->demand->by_lane) == 0)
        return;
    for (const struct lane_items *items; (items = pr_map_next(&s->demand->by_lane, &it, &id)) != NULL;) {
        const struct lane_facts *l = pr_map_get(&s->lanes, id);
        for (size_t at = 0; l != NULL && at < items->list.n; at += WIRE_BATCH_MAX) {
            struct wire_msg m = {.type = WIRE_DEMAND,
                                 .demand = {.shard = s->o.id,
                                            .term = s->term,
                                            .items = items->list.items + at,
                                            .n = PR_MIN(items->list.n - at, (size_t)WIRE_BATCH_MAX)}};
            sched_bus_post_add(sched_shard_out(s), &l->control, &m);
        }
    }
    forget(s);
}

static void tell_sources(struct shard *s, const struct lane_facts *l)
{
    struct pr_buf names = {0};
    if (s->o.sources != NULL)
        sched_source_book_of_lane(s->o.sources, l->boot_id, l->lane, &names);
    sched_lane_sources(s->sched, sched_shard_now(s), l->lane_id, pr_buf_slice(&names));
    pr_buf_fini(&names);
}

static void second(struct shard *s)
{
    size_t it = 0;
    for (const struct lane_facts *l; s->config->n_sources > 0 && (l = sched_shard_next_deliverer(s, &it)) != NULL;)
        tell_sources(s, l);
}

static void on_credit(struct shard *s, const struct peer *from, const struct wire_credit *m)
{
    for (size_t i = 0; i < m->n; i++) {
        const struct wire_credit_item *c = &m->items[i];
        if (c->declined)
            sched_demand_declined(s->sched, sched_shard_now(s), from->lane_id, c->destination, c->pool);
        else
            sched_credit(s->sched, sched_shard_now(s), from->lane_id, c->destination, c->pool, c->jobs_allowed);
    }
}

const struct shard_part sched_shard_demand_part = {
    SHARD_STATE(demand), .init = init,  .fini = forget,          .step_down = forget,
    .second = second,    .turn = flush, .lane_up = tell_sources, .credit = on_credit,
};
