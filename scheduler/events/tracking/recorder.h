/* recorder.h - turns the opens and clicks that wait in the inboxes of this node's shards into events. Each needs a
 * search in the log, so it has a thread that no mail waits for, and that rests as long as it works.
 *
 * Thread: the node's. */
#ifndef PR_SCHEDULER_EVENTS_TRACKING_RECORDER_H
#define PR_SCHEDULER_EVENTS_TRACKING_RECORDER_H

#include "scheduler/events/event_node.h"

struct recorder;
/* Starts it when it is first needed. */
void sched_recorder_tend(struct recorder **x, struct event_node node);
/* NULL is a no-op. */
void sched_recorder_stop(struct recorder *x);

#endif
