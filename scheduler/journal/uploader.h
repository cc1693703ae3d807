/* uploader.h - moves the journal of each shard that this node leads to the backups' storage, and says when it is
 * behind.
 *
 * Owns: a thread, once backup.to is set. Borrows: the node's replicas. Thread: the main one. */
#ifndef PR_SCHEDULER_JOURNAL_UPLOADER_H
#define PR_SCHEDULER_JOURNAL_UPLOADER_H

#include "scheduler/events/event_node.h"

struct uploader;

/* Once a second, between enter and leave of the replicas. Makes *u when it is first needed. cluster_id 0: the node has
 * no cluster yet. */
void sched_uploader_tend(struct uploader **u, struct event_node node, uint64_t cluster_id, struct pr_config *config);
void sched_uploader_stop(struct uploader *u); /* NULL is a no-op */

#endif
