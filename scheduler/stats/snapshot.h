/* snapshot.h - the cells of a range of time as they were at one instant, although merges go on.
 *
 * Borrows: the stage and the selection. Thread: one at a time.
 * Errors: those of the store; PR_EAGAIN: it was kept for so long that segments are gone. */
#ifndef PR_SCHEDULER_STATS_SNAPSHOT_H
#define PR_SCHEDULER_STATS_SNAPSHOT_H

#include "scheduler/stats/stored.h"

struct stats_filter {
    unsigned dimensions; /* bits */
    struct stats_names names;
};
static inline void stats_filter_by(struct stats_filter *f, enum stats_dimension d, struct pr_slice name)
{
    f->dimensions |= 1U << d;
    f->names.of[d] = name;
}

struct stats_selection {
    enum stats_subject subject;
    struct stats_filter filter;
    uint64_t from_s, to_s; /* to_s is not included; 0: now */
    uint64_t now_s;        /* wall clock */
    uint64_t not_before_s; /* a whole minute: periods that begin earlier are left out, however the range is widened */
    bool local_days;       /* it begins at midnight in some time zone: so do its days, and it is not widened */
    char provider[256];    /* room for that name of the filter */
};

struct stats_coverage {
    uint64_t from_s, to_s; /* whole periods, and cut to what is kept */
    bool bounded;          /* some of what was read lacks cells, because of statistics.size */
    bool sample_data;
    uint64_t missed_events;
};

struct stats_snapshot;
/* step: the ends of the range are multiples of at least this period. Close it after an error too. */
PR_MUST_USE int sched_stats_snapshot_open(struct stage *zero, const struct stats_selection *of, enum stats_tier step,
                                          struct stats_snapshot **ret);
struct stats_coverage sched_stats_snapshot_covers(const struct stats_snapshot *s);
/* When step i begins. After the last one: the end of what is covered. */
uint64_t sched_stats_snapshot_edge(const struct stats_snapshot *s, size_t i);
/* Returns rc, or the error that makes what was read unreliable. */
PR_MUST_USE int sched_stats_snapshot_close(struct stats_snapshot *s, int rc);

struct stats_scan {
    unsigned cube;
    const struct stats_filter *filter; /* that of the selection, or a narrower one */
    /* A hint: only cells with these names in the first dimension that is not filtered are needed. NULL: all. The scan
     * sorts them. */
    struct pr_slice *wanted;
    size_t n_wanted;
    /* The same names may come several times. All is borrowed until the call returns. */
    void (*on_cell)(void *data, const struct stats_names *names, struct pr_slice figures);
    void *data;
};
/* How many of the cube's first dimensions are filtered. */
unsigned sched_stats_scan_depth(const struct stats_scan *scan);
/* The range is the one that is covered, or one step of it. */
PR_MUST_USE int sched_stats_snapshot_scan(struct stats_snapshot *s, const struct stats_scan *scan, uint64_t from_s,
                                          uint64_t to_s);

#endif
