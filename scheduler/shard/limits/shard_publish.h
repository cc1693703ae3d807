/* shard_publish.h - the leader of a home keeps its rows in shard 0 up to date (scheduler/state/published.h). */
#ifndef PR_SCHEDULER_SHARD_LIMITS_SHARD_PUBLISH_H
#define PR_SCHEDULER_SHARD_LIMITS_SHARD_PUBLISH_H

#include "scheduler/shard/shard_internal.h"
#include "scheduler/state/published.h"

/* Rows of that kind have changed. */
void sched_shard_publish(struct shard *s, enum published_kind kind);
/* True until shard 0 has them, or has no leader. */
bool sched_shard_is_publishing(const struct shard *s, enum published_kind kind);

#endif
