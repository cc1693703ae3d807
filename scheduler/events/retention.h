/* retention.h - drops old events from the shards that this node leads (events.keep, events.size). */
#ifndef PR_SCHEDULER_EVENTS_RETENTION_H
#define PR_SCHEDULER_EVENTS_RETENTION_H

#include "scheduler/events/event_node.h"

/* Call it once a second. It does not wait. */
void sched_events_retain(struct event_node node, const struct pr_config *c);

#endif
