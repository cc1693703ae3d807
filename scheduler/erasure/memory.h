/* memory.h - erases people and deleted tenants from a replica's history, which only this node has. Thread: any. */
#ifndef PR_SCHEDULER_ERASURE_MEMORY_H
#define PR_SCHEDULER_ERASURE_MEMORY_H

#include "scheduler/erasure/match.h"
#include "scheduler/state/history.h"

void sched_erase_history(struct match *m, struct history *h);

#endif
