/* retention.h - drops old events from the shards that this node leads (events.keep, events.size). */
#ifndef PR_SCHEDULER_EVENTS_RETENTION_H
#define PR_SCHEDULER_EVENTS_RETENTION_H

#include "scheduler/events/event_node.h"
#include "scheduler/storage/queue/event.h"

/* Call it once a second. It does not wait. */
void sched_events_retain(struct event_node node, const struct pr_config *c);
/* Drops about so many bytes of a led shard's oldest events to make room for mail, but leaves EVENTS_LEAST_BYTES. */
enum { EVENTS_LEAST_BYTES = 4 * 1024 * 1024 };
void sched_events_yield(struct event_node node, const struct pr_config *c, uint32_t shard, uint64_t bytes);
/* A wall time that is later than all events which the log has dropped; 0: it has dropped none. Any thread. */
PR_MUST_USE int sched_events_dropped_until(struct shard_log log, const struct event_head *head, uint64_t *ret_ms);
/* The first event that a consumer, the statistics or the suppression list have not had; UINT64_MAX: there are no such readers. */
uint64_t sched_events_unread(const struct event_node *n, const struct pr_config *c, uint32_t shard);
/* The events below this number are about to go: a reader that must not hold them back gives them up. It moves in steps. 0: none. Any thread. */
uint64_t sched_events_horizon(const struct event_node *n, const struct pr_config *c, uint32_t shard);

#endif
