/* reader_log.h - what the log has of one recipient's opens and clicks, and whether another one becomes an event. No
 * I/O.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_SCHEDULER_EVENTS_TRACKING_READER_LOG_H
#define PR_SCHEDULER_EVENTS_TRACKING_READER_LOG_H

#include "common/mail/heard.h"

enum { READER_OPENS_MAX = 10, READER_CLICKS_MAX = 50, READER_MACHINE_DIVISOR = 5 };
enum {
    READER_EVENTS_MAX =
        READER_OPENS_MAX + READER_CLICKS_MAX + (READER_OPENS_MAX + READER_CLICKS_MAX) / READER_MACHINE_DIVISOR
};

/* All zero: it has not been delivered. */
struct reader_log {
    uint64_t delivered_ms;
    bool is_transactional;
    size_t n;
    struct reader_event {
        uint64_t time_ms, link, url; /* hashes; both are the same for every open */
        bool is_click, by_machine;
    } events[READER_EVENTS_MAX];
};

/* An event that the log has. */
void sched_reader_log_note(struct reader_log *l, const struct mail_heard *h);
/* Completes the marks in h->code, and notes it. False: it is a repeat, or the recipient has had its share. */
PR_MUST_USE bool sched_reader_log_admit(struct reader_log *l, struct mail_heard *h);

/* The part of a URL under which its clicks are counted. A query, or an address in the path, differs for each reader. */
struct pr_slice sched_link_name(struct pr_slice url);

#endif
