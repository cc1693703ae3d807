/* shard_planner.h - shard 0's leader runs the planner (scheduler/member/planner.h) on what the directory knows. */
#ifndef PR_SCHEDULER_SHARD_SHARD_PLANNER_H
#define PR_SCHEDULER_SHARD_SHARD_PLANNER_H

#include "scheduler/shard/shard_internal.h"

/* The next record, in s->turn; NULL: nothing is to change. */
const struct wire_cluster *sched_shard_planner_next(struct shard *s);
/* The last revision of the record in which it found the leaders balanced; 0: none. */
uint64_t sched_shard_planner_balanced(const struct shard *s);
/* Why the other shards do not allow this edit, as a static text; NULL: they do. */
const char *sched_shard_planner_refusal(struct shard *s, const struct cluster_edit *e);

#endif
