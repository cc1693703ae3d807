/* shard_announce.h - the leader of shard 0 logs when an operator's suspension of a tenant begins and ends. */
#ifndef PR_SCHEDULER_SHARD_LIMITS_SHARD_ANNOUNCE_H
#define PR_SCHEDULER_SHARD_LIMITS_SHARD_ANNOUNCE_H

#include "scheduler/shard/shard_internal.h"

/* A change of its suspension has been applied. */
void sched_shard_announce(struct shard *s, struct pr_slice tenant);

#endif
