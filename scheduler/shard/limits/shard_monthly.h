/* shard_monthly.h - the leader of shard 0, which has the totals, keeps the monthly quotas. Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_LIMITS_SHARD_MONTHLY_H
#define PR_SCHEDULER_SHARD_LIMITS_SHARD_MONTHLY_H

#include "scheduler/shard/shard_parts.h"

extern const struct shard_part sched_shard_monthly_part;

/* What gets no answer is asked again by the lane. */
void sched_shard_on_monthly(struct shard *s, const struct peer *from, const struct wire_rate_req *req);

#endif
