/* removal.h - a scheduler asks the leader of shard 0 to remove it, as `postrider member remove` does.
 *
 * Owns: nothing. Thread: any that may block, for some seconds. */
#ifndef PR_SCHEDULER_NODE_REMOVAL_H
#define PR_SCHEDULER_NODE_REMOVAL_H

#include "scheduler/api/context.h"

/* False: it was refused, or nobody answered. reason: for the audit log. */
bool sched_removal_ask(struct node *n, const struct wire_cluster *c, const char *reason, struct pr_buf *reterr);

#endif
