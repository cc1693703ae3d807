/* ranking.h - sums one number for each group of a query, and sorts the groups by it. Thread: one at a time. */
#ifndef PR_SCHEDULER_STATS_RANKING_H
#define PR_SCHEDULER_STATS_RANKING_H

#include "common/base/arena.h"
#include "common/base/map.h"
#include "scheduler/stats/core/cubes.h"

struct stats_group {
    struct pr_slice key; /* sched_stats_group_key */
    uint64_t weight;
    struct pr_slice owner; /* the name that all its cells have in the dimension `owned_by` */
    bool shared;           /* they have several */
    struct stats_group *successor;
};

/* Set the first two members, and the rest to zero. */
struct stats_ranking {
    unsigned grouped;
    enum stats_dimension owned_by;
    struct stats_group **groups;
    size_t n, cap;
    struct stats_group *last;
    struct pr_map by_key;
    struct pr_arena arena;
    struct pr_buf key;
};

void sched_stats_ranking_add(struct stats_ranking *r, const struct stats_names *names, uint64_t weight);
/* Brings the n heaviest groups to the front, in order. */
void sched_stats_ranking_sort(struct stats_ranking *r, size_t n);
/* Forgets all but the n heaviest groups. Their owners are no longer known. */
void sched_stats_ranking_prune(struct stats_ranking *r, size_t n);
void sched_stats_ranking_fini(struct stats_ranking *r);

/* Replaces `out` by the names of these dimensions, and returns it. */
struct pr_slice sched_stats_group_key(unsigned grouped, const struct stats_names *names, struct pr_buf *out);
struct stats_names sched_stats_group_names(unsigned grouped, struct pr_slice key);

#endif
