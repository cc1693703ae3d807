/* shard_demand.h - tells the lanes that the core has chosen (core/demand.h) what waits. */
#ifndef PR_SCHEDULER_SHARD_SHARD_DEMAND_H
#define PR_SCHEDULER_SHARD_SHARD_DEMAND_H

#include "scheduler/shard/shard_parts.h"

extern const struct shard_part sched_shard_demand_part;

/* An action of the core; data is the shard. */
void sched_shard_demand(void *data, const struct sched_dest_ref *dest, uint32_t backlog, uint32_t weight);

#endif
