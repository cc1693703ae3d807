/* shard_members.h - the deliverers that may hold slots of this shard's gate. */
#ifndef PR_SCHEDULER_SHARD_SHARD_MEMBERS_H
#define PR_SCHEDULER_SHARD_SHARD_MEMBERS_H

#include "scheduler/shard/shard_internal.h"

/* Call it on followers too. */
void sched_shard_member_down(struct shard *s, const struct lane_facts *lane);
/* The leader has got the lane's inventory. */
void sched_shard_member_heard(struct shard *s, uint32_t lane_id, bool goodbye);

#endif
