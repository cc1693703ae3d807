/* shard_publish.h - the leader of a home keeps its rows in shard 0 up to date (scheduler/state/published.h). */
#ifndef PR_SCHEDULER_SHARD_LIMITS_SHARD_PUBLISH_H
#define PR_SCHEDULER_SHARD_LIMITS_SHARD_PUBLISH_H

#include "scheduler/shard/shard_internal.h"

/* A suspension or override of a destination has changed. */
void sched_shard_publish_stops(struct shard *s);

#endif
