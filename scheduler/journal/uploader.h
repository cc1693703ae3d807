/* uploader.h - moves the journal of each shard that this node leads to the backups' storage, and says when it is
 * behind. It first compares the shards with the storage (timeline.h), and pauses the cluster's
 * delivery if they do not continue it.
 *
 * Owns: a thread, once backup.to is set. Borrows: the node's replicas. Thread: the main one. */
#ifndef PR_SCHEDULER_JOURNAL_UPLOADER_H
#define PR_SCHEDULER_JOURNAL_UPLOADER_H

#include "scheduler/events/event_node.h"

struct uploader;

/* Once a second, between enter and leave of the replicas. Makes *u at the first call. cluster_id 0: the node has
 * no cluster yet. */
void sched_uploader_tend(struct uploader **u, struct event_node node, uint64_t cluster_id, struct pr_config *config);
/* Any thread: asks for a round of uploads now. The result is for the second, which says whether that has ended. */
uint64_t sched_uploader_hurry(struct uploader *u);
bool sched_uploader_has_ended(const struct uploader *u, uint64_t round);
/* While the shards still run: stores what waits, for a few seconds. NULL is a no-op. */
void sched_uploader_stop(struct uploader *u);

#endif
