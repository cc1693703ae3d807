/* shard_cluster.h - the members of the group and its leader, as the cluster's record requires. */
#ifndef PR_SCHEDULER_SHARD_SHARD_CLUSTER_H
#define PR_SCHEDULER_SHARD_SHARD_CLUSTER_H

#include "scheduler/shard/shard_internal.h"

/* The process is about to stop: hands over the leadership, and does not take it back. */
void sched_shard_leave(struct shard *s);
/* ADMIN_CLUSTER: proposes a new record, or answers the request. */
void sched_shard_cluster_edit(struct shard *s, struct admin_request *r);

#endif
