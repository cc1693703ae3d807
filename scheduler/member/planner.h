/* planner.h - runs everything that edits the record by itself, in the right order.
 *
 * Owns: nothing. Pure. Errors: none. */
#ifndef PR_SCHEDULER_MEMBER_PLANNER_H
#define PR_SCHEDULER_MEMBER_PLANNER_H

#include "scheduler/member/placement.h"

/* copies: queue.copies, 0 if it is not set. */
void sched_planner_step(struct plan *p, unsigned copies);
/* Completes the first record of a cluster, so that it begins balanced. The arrays of c are then in the arena. */
void sched_planner_found(struct wire_cluster *c, unsigned copies, struct pr_arena *arena);

#endif
