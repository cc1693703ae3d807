/* event_json.h - an event as all consumers and the API show it (docs/events/events.md). Thread: any. */
#ifndef PR_SCHEDULER_EVENTS_EVENT_JSON_H
#define PR_SCHEDULER_EVENTS_EVENT_JSON_H

#include "scheduler/storage/queue/event.h"
#include "common/delivery/replies/failure.h"

/* PR_FAILURE_NONE for an event that is no failure. rules may be NULL. */
enum pr_failure sched_event_failure(const struct pr_replies *rules, const struct event *e);
/* Appends one object, without a line end. */
void sched_event_json(const struct pr_replies *rules, uint32_t shard, const struct event *e, struct pr_buf *out);
/* Adds stage, rule and action to that object, if the event is another host's refusal. */
void sched_event_json_treatment(const struct pr_replies *rules, const struct event *e, struct pr_buf *out);
/* Appends "2026-12-25T22:01:42.123Z". */
void sched_event_time(uint64_t ms, struct pr_buf *out);

#endif
