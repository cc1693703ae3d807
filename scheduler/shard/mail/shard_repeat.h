/* shard_repeat.h - commands that are proposed again until the log accepts them. */
#ifndef PR_SCHEDULER_SHARD_SHARD_REPEAT_H
#define PR_SCHEDULER_SHARD_SHARD_REPEAT_H

#include "scheduler/shard/shard_internal.h"

/* Proposes RELEASE_LEASE, or HOLD (of ref->msg_id). */
void sched_shard_again_propose(struct shard *s, enum cmd_type type, const struct cmd_attempt_ref *ref);
/* An action of the core; data is the shard. */
void sched_shard_free_lease(void *data, const struct sched_ref *ref);
/* How many wait for their next try. */
size_t sched_shard_again_count(const struct shard *s);

#endif
