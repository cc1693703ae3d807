/* objective.h - the objective for transactional mail in the whole cluster, from the reports of the shards' leaders.
 *
 * Thread: any that has entered the replicas. */
#ifndef PR_SCHEDULER_API_OBJECTIVE_OBJECTIVE_H
#define PR_SCHEDULER_API_OBJECTIVE_OBJECTIVE_H

#include "scheduler/api/context.h"

/* Appends the field `objective` of the status. */
void sched_objective_write(struct node *n, struct pr_buf *out);
/* Sets the gauges, for the shards that this node leads. */
void sched_objective_metrics(struct node *n);
/* Call it every second. The leader of shard 0 reports the problem. */
void sched_objective_watch(struct node *n);

#endif
