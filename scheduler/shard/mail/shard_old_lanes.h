/* shard_old_lanes.h - keeps the mail of stored tenants away from ingresses and deliverers that know nothing of them. An
 * older ingress would not confine it to its tenant's domains, and an older deliverer would send it unsigned. Both
 * functions tell the operator when they return true. */
#ifndef PR_SCHEDULER_SHARD_SHARD_OLD_LANES_H
#define PR_SCHEDULER_SHARD_SHARD_OLD_LANES_H

#include "scheduler/shard/shard_internal.h"

bool sched_shard_ingress_is_too_old(struct shard *s, const struct peer *from, const struct wire_enqueue_item *it);
bool sched_shard_deliverer_is_too_old(struct shard *s, const struct lane_facts *lane, struct pr_slice envelope);

#endif
