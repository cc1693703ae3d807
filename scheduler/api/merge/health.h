/* health.h - what is wrong with the cluster, by its merged status. Pure. */
#ifndef PR_SCHEDULER_API_MERGE_HEALTH_H
#define PR_SCHEDULER_API_MERGE_HEALTH_H

#include "scheduler/api/merge/merge.h"

/* A new array: the problems of the processes, and in the same form, without a role, what only the whole shows. */
json_t *sched_health_problems(const json_t *status);

#endif
