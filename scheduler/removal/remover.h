/* remover.h - removes the mail and data of deleted tenants, on a thread of its own (README.md). Thread: the main one.
 */
#ifndef PR_SCHEDULER_REMOVAL_REMOVER_H
#define PR_SCHEDULER_REMOVAL_REMOVER_H

#include "scheduler/events/event_node.h"

struct remover;

/* Once a second, between enter and leave of the replicas. cluster: as in shard_options; it gets node.data. */
void sched_remover_tend(struct remover **x, struct event_node node, struct cluster_map *(*cluster)(void *data),
                        struct pr_config *config);
/* NULL is a no-op. */
void sched_remover_stop(struct remover *x);

#endif
