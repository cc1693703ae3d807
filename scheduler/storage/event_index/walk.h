/* walk.h - goes through an event log, and skips what its index rules out.
 *
 * Owns: nothing. Thread: any, each with its own walk. Errors: those of event_read.h. */
#ifndef PR_EVENT_INDEX_WALK_H
#define PR_EVENT_INDEX_WALK_H

#include "scheduler/storage/event_index/event_index.h"

struct index_walk {
    struct event_index *index;
    struct index_query query;
    /* The last lookup; zero at first. */
    struct event_head head; /* for its jumps; the caller of pr_index_walk_back sets it */
    bool looked;
    uint64_t segment;
    struct pr_bits runs;
};

/* Lowers `until`, at most to `low`, past all events that may match, or past all that cannot. */
uint64_t pr_index_walk_back(struct index_walk *w, bool may_match, uint64_t low, uint64_t until);
/* As pr_events_read. It ends after it has read `most` events, whatever q->max_bytes says. */
PR_MUST_USE int pr_index_walk_read(struct index_walk *w, struct stage *s, struct event_query *q, uint64_t most,
                                   event_fn on_event, void *data);

#endif
