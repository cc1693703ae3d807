/* event_writers.h - who fills a shard's event log, and whether that endangers the events of other tenants.
 *
 * The log drops its oldest events, whoever has written them. So what runs short is not the log, but the room until it
 * would drop a protected event: one that was written beside another tenant's, and is recent or unread. Protection ends
 * by time, or a stalled reader would stop all mail.
 *
 * Every replica keeps this in memory; it is no part of the replicated state. Offsets are those of struct event_head.
 * Thread: the shard's. Errors: none. */
#ifndef PR_QUEUE_EVENT_WRITERS_H
#define PR_QUEUE_EVENT_WRITERS_H

#include "common/base/shares/fair.h"

enum { EVENTS_RECENT_MINUTES = 15, EVENTS_UNREAD_MINUTES = 60 };

struct event_writers {
    struct pr_fair bytes; /* its clock is the offset */
    uint64_t last_writer, last_minute, end;
    struct writer_change {
        uint64_t minute, first, last; /* offsets at which one tenant has followed another */
    } changes[EVENTS_UNREAD_MINUTES];
    uint64_t capacity, protected_from;
};

void pr_event_writers_init(struct event_writers *w);
void pr_event_writers_fini(struct event_writers *w);
void pr_event_writers_note(struct event_writers *w, struct pr_slice tenant, uint64_t from, uint64_t to,
                           uint64_t now_ms);

struct event_bounds {
    uint64_t size;            /* 0: not known yet */
    uint64_t dropped, unread; /* offsets: of the oldest event, and of the slowest reader */
};
/* Call it about once a second. */
void pr_event_writers_review(struct event_writers *w, struct event_bounds b, uint64_t now_ms);
bool pr_event_writers_admit(const struct event_writers *w, struct pr_slice tenant);

struct fsm;
struct event_writers *pr_fsm_event_writers(struct fsm *f);

#endif
