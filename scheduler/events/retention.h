/* retention.h - drops old events from the shards that this node leads (events.keep, events.size). */
#ifndef PR_SCHEDULER_EVENTS_RETENTION_H
#define PR_SCHEDULER_EVENTS_RETENTION_H

#include "scheduler/events/say.h"

/* Call it once a second. It does not wait. */
void sched_events_retain(struct replicas *shards, const struct pr_config *c, struct pr_log *log);

#endif
