/* keeper.h - the thread of each node that stores its parts of the audit log in shard 0, and deletes the oldest.
 *
 * Borrows: the node, until stop. Thread: the main one, unless noted. */
#ifndef PR_SCHEDULER_API_AUDIT_KEEPER_H
#define PR_SCHEDULER_API_AUDIT_KEEPER_H

#include "scheduler/api/context.h"

/* Once a second. */
void sched_audit_keeper_tend(struct node *n);
void sched_audit_keeper_stop(struct audit_keeper *k); /* NULL is a no-op */
/* Any thread: waits until what was added so far is stored, or cannot be soon. */
void sched_audit_keeper_await(struct node *n);

#endif
