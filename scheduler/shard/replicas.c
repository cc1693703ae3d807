/* Readers are counted by the parity of the period in which they entered. A period ends only when the readers of the one
 * before it have left, so two periods later nobody is left from now. */
#include "scheduler/shard/replicas.h"

#include "common/base/assert.h"

unsigned sched_replicas_enter(struct replicas *r)
{
    for (;;) {
        unsigned period = r->period;
        r->readers[period & 1]++;
        if (period == r->period)
            return period & 1;
        r->readers[period & 1]--;
    }
}

void sched_replicas_leave(struct replicas *r, unsigned ticket)
{
    unsigned before = r->readers[ticket]--;
    pr_assert(before > 0);
}

uint32_t sched_replicas_next(const struct replicas *r, uint32_t from)
{
    while (from < WIRE_SHARDS_MAX && !r->present[from])
        from++;
    return from;
}

int sched_replicas_post(struct replicas *r, uint32_t shard, struct sched_shard_post *item)
{
    unsigned ticket = sched_replicas_enter(r);
    int rc = sched_replicas_has(r, shard) ? sched_shard_post(r->of[shard], item) : PR_ECLOSED;
    sched_replicas_leave(r, ticket);
    return rc;
}

void sched_replicas_add(struct replicas *r, uint32_t shard, struct shard *s)
{
    r->of[shard] = s;
    r->present[shard] = true;
}

void sched_replicas_withdraw(struct replicas *r, uint32_t shard) { r->present[shard] = false; }

bool sched_replicas_unused(struct replicas *r, unsigned *wait)
{
    if (*wait == 0)
        *wait = r->period + 2;
    while (r->period < *wait && r->readers[(r->period + 1) & 1] == 0)
        r->period++;
    return r->period >= *wait;
}

struct shard *sched_replicas_take(struct replicas *r, uint32_t shard)
{
    pr_assert(!r->present[shard]);
    return atomic_exchange(&r->of[shard], NULL);
}
