/* progress.h - what each node does for an order besides the passes: it clears its memory and confirms its purges. The
 * leader of shard 0 also finishes orders, and forgets old ones.
 *
 * Thread: the eraser's, with a replica of shard 0. Errors: none; what fails is done in a later turn. */
#ifndef PR_SCHEDULER_ERASURE_PROGRESS_H
#define PR_SCHEDULER_ERASURE_PROGRESS_H

#include "scheduler/erasure/eraser.h"

/* Zeroed at first. */
struct progress {
    uint64_t cleared; /* a hash of the orders for which the memory was cleared */
    pr_mono expire_at;
};
/* False: nothing is under way. */
bool sched_progress_turn(struct progress *p, const struct eraser_node *n, const struct cluster_map *map);

/* What an order still waits for. Any thread. */
struct erasure_left {
    uint32_t shards, nodes;
};
struct erasure_left sched_erasure_left(const struct wire_erasure *e, const struct replicas *shards,
                                       const struct cluster_map *map);

#endif
