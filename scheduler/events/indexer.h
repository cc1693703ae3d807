/* indexer.h - the thread that keeps the index of each replica's event log up to date. Thread: the main loop. */
#ifndef PR_SCHEDULER_EVENTS_INDEXER_H
#define PR_SCHEDULER_EVENTS_INDEXER_H

#include "scheduler/events/event_node.h"

struct indexer;

/* Call it once a second, as a reader of the replicas. It starts the thread when there is something to index. */
void sched_indexer_tend(struct indexer **x, struct event_node node);
/* NULL is a no-op. */
void sched_indexer_stop(struct indexer *x);

#endif
