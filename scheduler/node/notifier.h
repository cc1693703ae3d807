/* notifier.h - tells admin.notify_url when a problem begins and ends (notices.h).
 *
 * The leader of shard 0 does that for the cluster, and records in that shard what it has told. Without a leader nothing
 * can be recorded there. Then the first scheduler that answers reports that alone, and records it in a file.
 * Owns: a thread. Thread: the main one. */
#ifndef PR_SCHEDULER_NODE_NOTIFIER_H
#define PR_SCHEDULER_NODE_NOTIFIER_H

#include "scheduler/api/context.h"

void sched_notifier_tend(struct node *n);
/* Lets a request end, so call it while the node can still write. NULL is a no-op. */
void sched_notifier_stop(struct notifier *x);

#endif
