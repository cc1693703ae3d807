/* event_csv.h - an event as a line of an accounting file (RFC 4180): the usual columns of PowerMTA's, then ours. Thread: any. */
#ifndef PR_SCHEDULER_EVENTS_EVENT_CSV_H
#define PR_SCHEDULER_EVENTS_EVENT_CSV_H

#include "scheduler/events/event_json.h"

extern const char sched_event_csv_header[];
/* Appends one line with its CR LF. It has no other line end, and no cell that a spreadsheet takes for a formula. */
void sched_event_csv(const struct pr_replies *rules, uint32_t shard, const struct event *e, struct pr_buf *out);

#endif
