/* shard_actions.h - operators' actions on messages, ADMIN_RETRY to ADMIN_REQUEUE. */
#ifndef PR_SCHEDULER_SHARD_SHARD_ACTIONS_H
#define PR_SCHEDULER_SHARD_SHARD_ACTIONS_H

#include "scheduler/shard/shard_internal.h"

void sched_shard_act(struct shard *s, struct admin_request *r);
/* True: a hold or deletion of the message is in progress. */
bool sched_shard_action_stops(struct shard *s, uint64_t msg_id);
/* For the core's action `issue`. True: the job must not be issued, and is taken care of. */
bool sched_shard_action_withholds(struct shard *s, const struct sched_ref *job);

#endif
