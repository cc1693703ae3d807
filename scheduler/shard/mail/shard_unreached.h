/* shard_unreached.h - which attempts have reached no host, for the core's probes (core/probe.h). */
#ifndef PR_SCHEDULER_SHARD_SHARD_UNREACHED_H
#define PR_SCHEDULER_SHARD_SHARD_UNREACHED_H

#include "scheduler/shard/shard_internal.h"

bool sched_shard_result_unreached(const struct wire_result *r);
/* For struct sched_actions. */
bool sched_shard_row_unreached(void *data, const struct sched_row *row);
bool sched_shard_flow_routed(void *data, uint32_t flow);

#endif
