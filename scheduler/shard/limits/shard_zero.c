#include "scheduler/shard/limits/shard_zero.h"

#include "scheduler/shard/replicas.h"
#include "scheduler/shard/shard_damage.h"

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

bool sched_shard_zero_is_led(const struct shard *s)
{
    return s->o.directory == NULL || sched_directory_leader(s->o.directory, 0, pr_clock_now().mono) != 0;
}
