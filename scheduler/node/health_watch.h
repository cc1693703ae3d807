/* health_watch.h - reports the problems of parts that cannot do so themselves: daemons that have not started,
 * consumers, and sources. Thread: the main one, once a second. */
#ifndef PR_SCHEDULER_NODE_HEALTH_WATCH_H
#define PR_SCHEDULER_NODE_HEALTH_WATCH_H

#include "scheduler/api/context.h"

void sched_health_watch(struct node *n);

#endif
