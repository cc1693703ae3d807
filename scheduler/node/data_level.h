/* data_level.h - notes the feature level of the data in the node's identity, where an older version finds it before it
 * reads anything else. Thread: the main one. */
#ifndef PR_SCHEDULER_NODE_DATA_LEVEL_H
#define PR_SCHEDULER_NODE_DATA_LEVEL_H

#include "scheduler/api/context.h"

/* Before the shards start, and then once a second. */
void sched_data_level_tend(struct node *n);

#endif
