/* query.h - filters, groups and sums the statistics, on any replica of shard 0.
 *
 * It may take some tenths of a second, so it does not belong on an event loop. Thread: any.
 * Errors: PR_EINVAL: no cube has these dimensions; PR_ETOOBIG: more than STATS_POINTS_MAX; those of snapshot.h. */
#ifndef PR_SCHEDULER_STATS_QUERY_H
#define PR_SCHEDULER_STATS_QUERY_H

#include "scheduler/stats/core/figures.h"
#include "scheduler/stats/snapshot.h"

enum { STATS_POINTS_MAX = 200000, STATS_GROUPS_MAX = 50000, STATS_PERCENTILES = 3 };
extern const unsigned sched_stats_percents[STATS_PERCENTILES];

struct stats_query {
    struct stats_selection of;
    unsigned grouped; /* bits of dimensions */
    bool series;      /* a point for each period of `step`, besides the totals */
    enum stats_tier step;
    unsigned sort; /* bits of the counts whose sum ranks the groups; 0: STATS_ATTEMPTS */
    size_t limit;  /* groups beyond so many are one row; 0: no limit */
    size_t top;    /* instead of that: in each dimension, names beyond so many are STATS_OTHER */
};

struct stats_point {
    uint64_t counts[STATS_COUNTS];
    int64_t delay_ms[STATS_PERCENTILES]; /* only if some were delivered */
};
struct stats_point sched_stats_point_of(const struct stats_figures *f);

struct stats_row {
    struct stats_names names; /* those that are grouped */
    bool other;               /* all of them are STATS_OTHER */
    struct stats_figures total;
    struct stats_point *points;
};

struct stats_result {
    struct stats_coverage covers;
    size_t n_points;
    uint64_t *times_s;       /* when each point begins */
    size_t n_groups;         /* before limit and top */
    struct stats_row **rows; /* largest first, `other` last. Without groups there is exactly one */
    size_t n_rows;
    struct stats_figures total;
    struct pr_arena arena;
};

/* Free the result after an error too. */
PR_MUST_USE int sched_stats_query(struct stage *zero, const struct stats_query *q, struct stats_result *ret);
void sched_stats_result_fini(struct stats_result *r);

#endif
