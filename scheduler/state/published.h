/* published.h - what a home publishes in shard 0, for nodes that have no replica of it: the suspensions, overrides and
 * silences of its destinations.
 *
 * Each kind is spread over a few rows by hash, so that a change rewrites only a part. Times are those of shard 0.
 *
 * Thread: any. Errors: those of the store; PR_EPARSE, PR_EVERSION for suspensions. */
#ifndef PR_SCHEDULER_STATE_PUBLISHED_H
#define PR_SCHEDULER_STATE_PUBLISHED_H

#include "scheduler/state/silence.h"
#include "scheduler/state/suspension.h"

enum published_kind {
    PUBLISHED_STOPS,
    PUBLISHED_SILENCES, /* those that decide which way mail goes (silence_book.h) */
    PUBLISHED_SHOWN,    /* the other silences, which may be many and are only shown to operators */
    PUBLISHED_KIND_NR,
};
enum { PUBLISHED_PARTS = 8 };

struct pr_slice sched_published_name(uint32_t home, enum published_kind kind, unsigned part, struct pr_arena *arena);
/* Appends the value of each part; an empty one has no row. now_ms: the home's time. add_ms: shard 0's minus that. */
PR_MUST_USE int sched_published_make(struct stage *home, enum published_kind kind, uint64_t now_ms, int64_t add_ms,
                                     struct pr_buf out[PUBLISHED_PARTS]);

/* Like sched_suspensions_read and sched_silences_read, but from shard 0, whose time is queue_ms. */
PR_MUST_USE int sched_published_suspensions(struct suspensions *l, struct stage *zero, uint32_t home,
                                            uint64_t queue_ms);
PR_MUST_USE int sched_published_silences(struct silences *l, struct stage *zero, uint32_t home, uint64_t queue_ms,
                                         int64_t add_ms);

#endif
