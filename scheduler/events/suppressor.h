/* suppressor.h - feeds the suppression list from the event logs of the shards that this node leads, on a thread of its own.
 *
 * Thread: the daemon's main loop. */
#ifndef PR_SCHEDULER_EVENTS_SUPPRESSOR_H
#define PR_SCHEDULER_EVENTS_SUPPRESSOR_H

#include "common/sys/wait.h"
#include "scheduler/events/say.h"

struct suppressor;
/* Borrows all but the configuration until sched_suppressor_stop, which comes before the shards stop. */
struct suppressor *sched_suppressor_start(struct replicas *shards, struct writes *writes, struct pr_config *config, struct pr_log *log,
                                          struct pr_metrics *metrics);
/* NULL is a no-op for these. */
void sched_suppressor_await(struct suppressor *x, struct pr_wait *wait);
void sched_suppressor_configure(struct suppressor *x, struct pr_config *config);
void sched_suppressor_stop(struct suppressor *x);

#endif
