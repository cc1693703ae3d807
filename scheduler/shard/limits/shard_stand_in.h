/* shard_stand_in.h - keepers of quotas that stand in for homes without a leader (scheduler/state/leases.h). They run in
 * the replica of shard 0 on the node that the members back, whether or not that replica leads. */
#ifndef PR_SCHEDULER_SHARD_SHARD_STAND_IN_H
#define PR_SCHEDULER_SHARD_SHARD_STAND_IN_H

#include "common/mail/quota.h"
#include "scheduler/shard/shard_internal.h"

/* The node owns them, because their loans outlast a replica that is fetched anew. */
struct quota_stand_ins *sched_quota_stand_ins_new(void);
void sched_quota_stand_ins_free(struct quota_stand_ins *x); /* NULL is a no-op */

/* from: the member, 0 for this node. False: this replica does not stand in for that keeper. */
bool sched_shard_stand_in_ask(struct shard *s, uint64_t from, const struct quota_ask *ask);

#endif
