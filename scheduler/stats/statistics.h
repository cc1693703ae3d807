/* statistics.h - the thread that counts the logs of the shards that this node leads and, with shard 0, merges the sums.
 *
 * Thread: the daemon's main loop. */
#ifndef PR_SCHEDULER_STATS_STATISTICS_H
#define PR_SCHEDULER_STATS_STATISTICS_H

#include "scheduler/events/event_node.h"

struct statistics;
/* Call it once a second: it starts the thread when it is first needed. Borrows the node until the stop, which comes
 * before that of the shards. */
void sched_statistics_tend(struct statistics **x, struct event_node node, struct pr_config *config, bool counts_tags);
/* NULL is a no-op. */
void sched_statistics_stop(struct statistics *x);

#endif
