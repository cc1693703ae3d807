/* What the lanes are told about this shard. */
#include "scheduler/shard/cluster/shard_life.h"
#include "scheduler/shard/shard_customers.h"

static struct wire_layout layout_of(const struct wire_cluster *c)
{
    struct wire_layout l = {.revision = c->revision, .end = pr_wire_shards_end(c), .key_owners = c->key_owners};
    for (uint32_t i = 0; i < c->n_places; i++) {
        if (c->places[i].sealed)
            pr_bits_add(&l.sealed, i);
        if (c->places[i].life == WIRE_SHARD_RETIRED)
            pr_bits_add(&l.retired, i);
    }
    return l;
}

void sched_shard_tell_bus_state(struct shard *s)
{
    struct bus_post *p = sched_bus_post_new(BUS_POST_STATE);
    unsigned level = atomic_load_explicit(&s->admission, memory_order_relaxed);
    p->state = (struct wire_shard_state){
        .shard = s->o.id,
        .term = s->leading ? s->term : 0,
        .leader = s->leading,
        .admission = (uint8_t)PR_MIN(level, 4U),
        .queued = pr_fsm_counters(s->fsm)->messages,
        .window_bytes = s->shares.window_bytes,
        .closed = !sched_shard_is_open(s),
        .packs = true,
    };
    p->customers = sched_shard_customers_state(s);
    if (s->map != NULL && s->map->c.n_places > 0)
        p->layout = layout_of(&s->map->c);
    s->o.to_bus(s->o.data, p);
}
