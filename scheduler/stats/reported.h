/* reported.h - finds the mail that a complaint, an unsubscribe or an asynchronous bounce is about. Thread: any. */
#ifndef PR_SCHEDULER_STATS_REPORTED_H
#define PR_SCHEDULER_STATS_REPORTED_H

#include "scheduler/storage/event_index/event_index.h"

struct reported {
    uint64_t time_ms; /* of its delivery; if the log lacks that, of its acceptance; 0: the report names no message */
    bool before;      /* the log has an earlier report of this kind for the same recipient */
};
struct reported sched_stats_reported(struct stage *log, struct event_index *index, const struct event *report);

#endif
