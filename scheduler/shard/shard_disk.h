/* shard_disk.h - a replica's disk, for the node's watch (scheduler/node/slow_watch.h). Thread: any. */
#ifndef PR_SCHEDULER_SHARD_SHARD_DISK_H
#define PR_SCHEDULER_SHARD_SHARD_DISK_H

#include "scheduler/shard/shard.h"

/* The age of the oldest unfinished write of its log. */
uint64_t sched_shard_write_ms(const struct shard *s);
/* A muted replica exchanges no Raft frames, as if it were cut off. So its group elects another leader, and its own
 * thread does not block in storing the new term. */
void sched_shard_mute(struct shard *s, bool muted);

#endif
