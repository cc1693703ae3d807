#include "scheduler/shard/limits/shard_zero.h"

#include "scheduler/shard/replicas.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/writes.h"

static uint64_t applied_now(const struct replicas *r, uint64_t *ret_revision)
{
    struct sched_shard_view v;
    if (!sched_replicas_has(r, 0) || sched_shard_is_lost(r->of[0]))
        return 0;
    sched_shard_view(r->of[0], &v);
    *ret_revision = v.revision;
    return v.applied;
}

bool sched_shard_zero_enter(struct shard *s, struct shard_zero *ret)
{
    struct replicas *r = s->o.replicas;
    ret->ticket = sched_replicas_enter(r);
    ret->applied = applied_now(r, &ret->revision);
    if (ret->applied == 0) {
        sched_replicas_leave(r, ret->ticket);
        return false;
    }
    ret->stage = sched_shard_stage(r->of[0]);
    ret->ahead_ms = sched_shard_ahead_ms(s) - sched_shard_ahead_ms(r->of[0]);
    return true;
}

bool sched_shard_zero_leave(struct shard *s, const struct shard_zero *z)
{
    uint64_t revision;
    bool intact = applied_now(s->o.replicas, &revision) >= z->applied;
    sched_replicas_leave(s->o.replicas, z->ticket);
    return intact;
}

void sched_shard_zero_update(struct shard *s, enum pr_row_kind kind, struct pr_slice name, struct pr_slice value)
{
    struct shard_zero z;
    struct pr_row stored = {kind, .name = name};
    if (s->o.writes == NULL || s->o.replicas == NULL || !sched_shard_zero_enter(s, &z))
        return;
    (void)!pr_row_read(z.stage, &stored, &s->turn);
    if (sched_shard_zero_leave(s, &z) && !pr_slice_eq(stored.bytes, value))
        (void)!sched_write_row(s->o.writes, 0, &(struct pr_row){kind, name, .gone = value.len == 0, .bytes = value}, 0);
}

bool sched_shard_zero_is_led(const struct shard *s)
{
    return s->o.directory == NULL || sched_directory_leader(s->o.directory, 0, pr_clock_now().mono) != 0;
}
