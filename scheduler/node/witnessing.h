/* witnessing.h - the shell of this node's witness (scheduler/state/witness.h): its file, what it knows of leaders, the
 * rows that a gate needs to stand in, and what the operator is told.
 *
 * Thread: start on the main one, look on the reporter's. Errors: logged. */
#ifndef PR_SCHEDULER_NODE_WITNESSING_H
#define PR_SCHEDULER_NODE_WITNESSING_H

#include "scheduler/api/context.h"

/* The node is part of a cluster. alone: it has just become one, while it runs. */
PR_MUST_USE int sched_witnessing_start(struct node *n, bool alone);
/* second: about one has passed since it was last true. Returns true if the other nodes should get a report at once. */
bool sched_witnessing_look(struct node *n, pr_mono now, bool second);

#endif
