/* eraser.h - the thread of each node that carries out erasures (README.md). It starts with the cluster's first order.
 *
 * Borrows: the node, until stop. Thread: the main one, between enter and leave of the replicas. */
#ifndef PR_SCHEDULER_ERASURE_ERASER_H
#define PR_SCHEDULER_ERASURE_ERASER_H

#include "scheduler/erasure/match.h"
#include "scheduler/events/event_node.h"

struct eraser;

/* The functions get events.data, and run on the thread. */
struct eraser_node {
    struct event_node events;
    uint64_t member;
    struct cluster_map *(*cluster)(void *data); /* a reference; NULL: a single machine */
    void (*mask_audit)(void *data, struct match *m);
};
/* Once a second. */
void sched_eraser_tend(struct eraser **x, const struct eraser_node *node, struct pr_config *config);
void sched_eraser_stop(struct eraser *x); /* NULL is a no-op */

#endif
