/* reseal.h - keeps the stored secrets encrypted with the newest master key, and tells the operator of keys that they
 * need and this node lacks. Every node counts them at its start and when its keys change; the leader of shard 0
 * also encrypts them again.
 *
 * Owns: nothing. Thread: one of its own, which may block. Errors: none; it tries again. */
#ifndef PR_SCHEDULER_NODE_RESEAL_H
#define PR_SCHEDULER_NODE_RESEAL_H

#include "scheduler/api/context.h"
#include "scheduler/state/secret_census.h"

/* All zero at first, but for the first two. */
struct reseal {
    struct node *node;
    const _Atomic bool *stopping;
    struct secret_census census;
    uint64_t keys; /* a hash of those that the node had at the last look */
    uint64_t current, changed, conflicts;
    bool leads, counted;
    pr_mono again; /* 0: never */
};
/* Call this once a second. */
void sched_reseal_look(struct reseal *r);

#endif
