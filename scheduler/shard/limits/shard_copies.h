/* shard_copies.h - each leader copies the suspensions that concern all shards from shard 0 into its own log. */
#ifndef PR_SCHEDULER_SHARD_LIMITS_SHARD_COPIES_H
#define PR_SCHEDULER_SHARD_LIMITS_SHARD_COPIES_H

#include "scheduler/shard/shard_internal.h"

/* The row of this request has just been proposed, and shard 0 has the same change at r->suspension.index. */
void sched_shard_copies_note(struct shard *s, const struct admin_request *r);
/* Copies now what has changed. True: the copies are in force, up to this index of shard 0. */
bool sched_shard_copies_reach(struct shard *s, uint64_t index);
/* The writer proposes a change of a COPIED row. Set it in take_over. */
typedef void (*shard_copy_fn)(struct shard *s, const struct cmd_gate *change, bool gone);
void sched_shard_copies_set_writer(struct shard *s, shard_copy_fn write);

#endif
