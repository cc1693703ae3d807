/* precedence.h - what the statistics keep when not everything fits. Thread: any. */
#ifndef PR_SCHEDULER_STATS_PRECEDENCE_H
#define PR_SCHEDULER_STATS_PRECEDENCE_H

#include <stddef.h>
#include <stdint.h>

struct stats_candidate {
    uint64_t tenant; /* a hash of its name */
    uint64_t weight;
    uint32_t cost, index;           /* index: the caller's */
    uint64_t first_key, second_key; /* scratch */
};

/* Sorts them so that, wherever the list is cut, the tenants have shared at least half of the room equally, and the
 * heaviest candidates have the rest. Those of one tenant are in the order of their weight. */
void sched_stats_precedence(struct stats_candidate *all, size_t n);

#endif
