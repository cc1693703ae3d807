/* shard_takeover.h - a shard begins and ends to lead; lanes come and go. */
#ifndef PR_SCHEDULER_SHARD_SHARD_TAKEOVER_H
#define PR_SCHEDULER_SHARD_SHARD_TAKEOVER_H

#include "scheduler/shard/shard_internal.h"

/* Callbacks of the Raft host; data is the shard. */
void sched_shard_on_leader(void *data, uint64_t term);
void sched_shard_on_follower(void *data);
void sched_shard_lane_up(struct shard *s, const struct lane_facts *lane);
void sched_shard_lane_down(struct shard *s, const struct lane_facts *lane);

#endif
