/* pod.h - a scheduler as a pod of a StatefulSet (cluster.stateful_set). It keeps n->unready up to date (eviction.h).
 * Told to stop because the StatefulSet has shrunk, it first has itself removed from the cluster, and works as usual
 * meanwhile.
 *
 * Owns: a thread. Thread: the main one. Errors: logged. */
#ifndef PR_SCHEDULER_NODE_POD_H
#define PR_SCHEDULER_NODE_POD_H

#include "scheduler/api/context.h"

/* Sets n->pod if the node is such a pod. */
PR_MUST_USE int sched_pod_start(struct node *n);
/* Calls `stop` from the loop as soon as the node may stop. */
void sched_pod_terminate(struct pod *p, void (*stop)(struct node *n));
/* Any thread. NULL: false. */
bool sched_pod_is_terminating(const struct pod *p);
/* Waits for the thread. NULL is a no-op. */
void sched_pod_free(struct pod *p);

#endif
