/* lease_watch.h - the shell of the leases between the members (scheduler/state/leases.h): its file, what it knows of
 * leaders, the rows that a gate needs to stand in, and what the operator is told.
 *
 * Thread: start on the main one, look on the reporter's. Errors: logged. */
#ifndef PR_SCHEDULER_NODE_LEASE_WATCH_H
#define PR_SCHEDULER_NODE_LEASE_WATCH_H

#include "scheduler/api/context.h"

/* The node is part of a cluster. alone: it has just become one, while it runs. */
void sched_lease_watch_start(struct node *n, bool alone);
/* second: about one has passed since it was last true. Returns true if the other nodes should get a report at once. */
bool sched_lease_watch_look(struct node *n, pr_mono now, bool second);

#endif
