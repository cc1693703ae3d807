/* recovery.h - this node's part when a shard has lost its majority (scheduler/member/recovery.h).
 *
 * Thread: any. Errors: logged. */
#ifndef PR_SCHEDULER_NODE_RECOVERY_H
#define PR_SCHEDULER_NODE_RECOVERY_H

#include "scheduler/api/context.h"

/* Tells the operator of such shards. Call it about once a second. */
void sched_node_name_lost_shards(struct node *n, const struct wire_cluster *c, pr_mono now);

/* Carries out an order of the record: turns the stopped replica, or an empty directory, into the first replica of the
 * new group. It may be repeated until that has started. */
PR_MUST_USE int sched_node_recover(struct node *n, const struct wire_cluster *c, const struct wire_recovery *order);

#endif
