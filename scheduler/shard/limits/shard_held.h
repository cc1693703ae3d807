/* shard_held.h - stores the gate's records of what lanes may hold. */
#ifndef PR_SCHEDULER_SHARD_SHARD_HELD_H
#define PR_SCHEDULER_SHARD_SHARD_HELD_H

#include "scheduler/shard/shard_internal.h"

/* SHARD_POST_HELD */
void sched_shard_held_put(struct shard *s, const struct sched_shard_post *p);

#endif
