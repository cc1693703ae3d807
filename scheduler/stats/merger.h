/* merger.h - moves the journal into segments, rolls short periods up into long ones, and removes what has expired.
 *
 * It keeps nothing between steps, and a step takes effect whole or not at all, also if another node runs one at the
 * same time. Thread: one that may wait. Errors: those of the store and of `commit`. */
#ifndef PR_SCHEDULER_STATS_MERGER_H
#define PR_SCHEDULER_STATS_MERGER_H

#include "scheduler/stats/stored.h"
#include "scheduler/storage/queue/command.h"

/* Above the second, nothing more is added to the journal; the events wait in their logs. */
enum { STATS_JOURNAL_MERGE_BYTES = 1 << 20, STATS_JOURNAL_MAX_BYTES = 8 << 20 };

struct stats_merger {
    struct stage *zero;
    uint64_t size_bytes;
    uint64_t now_s;
    uint64_t safe_now_s; /* decides what is too old: a clock that is set ahead must not erase the past */
    uint64_t random;     /* new for each step */
    bool journal_is_due; /* even if it is small */
    int (*commit)(void *data, const struct cmd *c); /* returns when `zero` has applied it */
    void *data;
    uint64_t memory_bytes; /* of the scheduler; 0: no limit */
};
/* PR_ENOTFOUND: there was nothing to do. */
PR_MUST_USE int sched_stats_merge_step(const struct stats_merger *m);

/* All zero at first. */
struct stats_removal {
    uint64_t journal_end;
    uint64_t clean_serial; /* no segment up to this one has the tenant */
};
/* The same for removing a tenant's cells. Its mail stays in the totals of providers and sources. */
PR_MUST_USE int sched_stats_remove_step(const struct stats_merger *m, struct pr_slice tenant, struct stats_removal *r);

#endif
