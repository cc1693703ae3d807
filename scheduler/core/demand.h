/* demand.h - which lanes hear of a destination's backlog. Part of the scheduler core (sched.h), and pure like it.
 *
 * Each lane that hears of it asks the gate, so few are told. The lanes have an order for each destination: those that
 * have its source first; among them the best lane of each deliverer first; then by a hash of path and holder. All
 * shards find the same order, and a lane that comes or goes does not change that of the others. The first is told, and
 *   - the second for transactional mail, or if no job leaves for a moment;
 *   - one more for every few jobs;
 *   - one more for each that declines: it fails at the destination, stays full, or is about to stop;
 *   - twice as many after each second in which no job has left.
 * A lane that is no longer among them is told that nothing waits. It goes on taking jobs as long as it gets some. */
#ifndef PR_SCHEDULER_CORE_DEMAND_H
#define PR_SCHEDULER_CORE_DEMAND_H

#include "scheduler/core/sched.h"

/* The receivers of a demand; the action `demand` may call this. Borrowed until it returns. */
struct sched_demand_lanes {
    const uint32_t *told, *dropped; /* the second get a backlog of 0 */
    size_t n_told, n_dropped;
};
struct sched_demand_lanes sched_demand_lanes(const struct sched *s);

/* The sources that the lane can send from: names, each followed by NUL. Call it as often as you like. */
void sched_lane_sources(struct sched *s, struct pr_now now, uint32_t lane, struct pr_slice names);
/* A late lane owes an answer, and gets no job. A slow one is on probation: it comes last in the order, and gets only
 * jobs that no other lane has taken for a moment. */
void sched_lane_delayed(struct sched *s, struct pr_now now, uint32_t lane, bool late, bool slow);
/* The lane has heard of the backlog and can take none of it. Its next credit is not used until a lane of each deliverer
 * has declined, or none has for a second (five in all): the gate may make it the last resort before the others have
 * asked. */
void sched_demand_declined(struct sched *s, struct pr_now now, uint32_t lane, struct pr_slice destination,
                           struct pr_slice pool);

#endif
