/* demand_internal.h - the state of demand.c, and what the other files of the core call there. */
#ifndef PR_SCHEDULER_CORE_DEMAND_INTERNAL_H
#define PR_SCHEDULER_CORE_DEMAND_INTERNAL_H

#include "common/base/buf.h"
#include "common/base/map.h"
#include "scheduler/core/demand.h"

struct dest;
struct lane;

struct told_lane {
    uint32_t connection;
    bool declined;
};

/* A destination has one while lanes believe that mail waits. */
struct dest_demand {
    pr_mono others_first_until;
    struct dest *dest;
    struct told_lane *told;
    uint32_t n_told;
    uint32_t at_least;   /* so many, after waiting */
    bool stale;          /* the lanes must be chosen again */
    pr_mono since;       /* the last job, or the last widening */
    struct pr_list link; /* in one of the lists of struct demands */
};

struct lane_demand {
    struct pr_buf names;
    struct pr_map sources; /* by the hashes of the names */
    bool told, declined;   /* scratch, false between calls */
};

struct demands {
    struct lane **lanes; /* the connected ones; those of a deliverer are neighbours */
    size_t n_lanes;
    struct ranked_lane *ranked; /* scratch; these have room for all lanes */
    uint32_t *told, *dropped;
    size_t n_told, n_dropped;
    /* Each in the order of `since`: not yet widened by waiting; widened for less than a second; in vain. */
    struct pr_list fresh, waiting, starving;
    pr_mono starving_at;
    pr_mono early_until;
    uint32_t early; /* small destinations that were due for a second lane in that time */
};

void sched_demands_init(struct demands *all);
/* Call it while destinations and lanes exist. */
void sched_demands_fini(struct sched *s);
void sched_demand_lane_up(struct sched *s, struct lane *l);
void sched_demand_lane_down(struct sched *s, struct lane *l);
/* Tells the chosen lanes what the destination has as `reported`. */
void sched_demand_tell(struct sched *s, struct dest *d);
/* Tells only the lanes that have become chosen, or are no longer. */
void sched_demand_adjust(struct sched *s, struct dest *d);
void sched_demand_served(struct sched *s, struct dest *d);
/* The lane has declined, and another deliverer is still to answer. */
bool sched_demand_others_first(const struct sched *s, const struct dest *d, const struct lane *l);
bool sched_demand_avoids(const struct dest *d, const struct lane *l);
void sched_demand_tick(struct sched *s);
uint64_t sched_demand_deadline(const struct sched *s);

#endif
