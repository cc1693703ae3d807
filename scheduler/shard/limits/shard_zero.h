/* shard_zero.h - lets a shard read this node's replica of shard 0, which may lag behind. */
#ifndef PR_SCHEDULER_SHARD_LIMITS_SHARD_ZERO_H
#define PR_SCHEDULER_SHARD_LIMITS_SHARD_ZERO_H

#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/rows.h"

struct shard_zero {
    struct stage *stage;
    uint64_t applied, revision; /* its rows are at least so new */
    int64_t ahead_ms;           /* its time minus that of the reader; 0 unless a wall clock was changed */
    unsigned ticket;
};

/* False: the replica has no state now, and there is nothing to leave. */
bool sched_shard_zero_enter(struct shard *s, struct shard_zero *ret);
/* False: it has lost its state meanwhile, so what was read is void. */
bool sched_shard_zero_leave(struct shard *s, const struct shard_zero *z);
/* Sends shard 0 this row of BYTES, once, unless the replica has it already. An empty value deletes the row. */
void sched_shard_zero_update(struct shard *s, enum pr_row_kind kind, struct pr_slice name, struct pr_slice value);
/* As far as this node has heard; true without a cluster. */
bool sched_shard_zero_is_led(const struct shard *s);

#endif
