/* shard_slow_paths.h - takes transactional mail off a source or relay that throttles it or makes no progress. */
#ifndef PR_SCHEDULER_SHARD_SHARD_SLOW_PATHS_H
#define PR_SCHEDULER_SHARD_SHARD_SLOW_PATHS_H

#include "scheduler/shard/reports/shard_take_back.h"
#include "scheduler/shard/shard_flows.h"

/* Call it before the core hears of that. r: NULL for a job that is given back. */
void sched_shard_slow_paths_job_ends(struct shard *s, const struct sched_ref *job, const struct wire_result *r);
/* Whether to take the job back, because it has left for a slow path. */
enum take_back_cause sched_shard_slow_paths_recall(struct shard *s, const struct sched_ref *ref);

#endif
