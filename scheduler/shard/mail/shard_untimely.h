/* shard_untimely.h - before each attempt, puts back mail that is early and expires mail that is stale
 * (scheduler/core/untimely.h). Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_SHARD_UNTIMELY_H
#define PR_SCHEDULER_SHARD_SHARD_UNTIMELY_H

#include "scheduler/shard/shard_internal.h"

/* True: the job must not be sent. Its result is proposed at the end of the turn. */
bool sched_shard_untimely_withholds(struct shard *s, const struct sched_issue *issue);

#endif
