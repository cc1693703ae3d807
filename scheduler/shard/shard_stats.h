/* shard_stats.h - the figures of a shard: its view for other threads, and its share of the metrics. */
#ifndef PR_SCHEDULER_SHARD_SHARD_STATS_H
#define PR_SCHEDULER_SHARD_SHARD_STATS_H

#include "scheduler/shard/shard_internal.h"

void sched_shard_update_view(struct shard *s);
/* The Raft host has started. stored: the last entry that the store had before. */
void sched_shard_note_replay(struct shard *s, uint64_t stored);

/* The label of the destination's provider: struct sched_actions.group. */
unsigned sched_shard_provider_of(void *data, struct pr_slice destination);

#endif
