/* replicas.h - the shards that have a replica on this node. They come and go while other threads use them.
 *
 * Use them between `enter` and `leave`: a shard for which `has` was true once in that time stays valid until `leave`,
 * also if `has` becomes false. A reader may wait meanwhile, but delays the deletion of a replica for so long. Every
 * request to the admin API is such a reader already.
 *
 * Owns: nothing. Thread: add, withdraw and take on one thread at a time; the rest on any. Errors: none. */
#ifndef PR_SCHEDULER_SHARD_REPLICAS_H
#define PR_SCHEDULER_SHARD_REPLICAS_H

#include <stdatomic.h>

#include "scheduler/shard/shard.h"

struct replicas {
    struct shard *_Atomic of[WIRE_SHARDS_MAX];
    _Atomic uint32_t homes; /* the divisor for names; 0 until the node serves */
    _Atomic uint32_t end;   /* the numbers of all shards of the cluster are below this; it may grow at any time */
    _Atomic uint32_t generation[WIRE_SHARDS_MAX]; /* of each one's Raft id; set before it starts */
    _Atomic bool cleared; /* with backup.to, no mail leaves until this is set (scheduler/journal/uploader.h) */
    _Atomic bool founded; /* this process has begun a new queue */

    /* For replicas.c. */
    _Atomic bool present[WIRE_SHARDS_MAX];
    _Atomic unsigned period, readers[2];
};

unsigned sched_replicas_enter(struct replicas *r);
void sched_replicas_leave(struct replicas *r, unsigned ticket);

static inline bool sched_replicas_has(const struct replicas *r, uint32_t shard)
{
    return shard < WIRE_SHARDS_MAX && r->present[shard];
}
static inline bool sched_replicas_leads(const struct replicas *r, uint32_t shard)
{
    return sched_replicas_has(r, shard) && sched_shard_leads(r->of[shard]);
}
/* The first replica from that number on; WIRE_SHARDS_MAX: there is none. */
uint32_t sched_replicas_next(const struct replicas *r, uint32_t from);
#define REPLICAS_EACH(shard, r)                                                                                        \
    for (uint32_t shard = sched_replicas_next(r, 0); (shard) < WIRE_SHARDS_MAX;                                        \
         (shard) = sched_replicas_next(r, (shard) + 1))

/* Takes the item on success; PR_ECLOSED: there is no such replica. It enters and leaves by itself. */
PR_MUST_USE int sched_replicas_post(struct replicas *r, uint32_t shard, struct sched_shard_post *item);

void sched_replicas_add(struct replicas *r, uint32_t shard, struct shard *s);
/* New readers no longer find it. */
void sched_replicas_withdraw(struct replicas *r, uint32_t shard);
/* True if no reader is left from before the call that found *wait at 0; it sets *wait. Does not block. */
bool sched_replicas_unused(struct replicas *r, unsigned *wait);
/* A replica that was withdrawn and is unused, for the caller to stop. */
struct shard *sched_replicas_take(struct replicas *r, uint32_t shard);

#endif
