/* shard_hours.h - keeps campaigns to their sending hours.
 *
 * The hours are rows of shard 0, which every leader copies. Outside them the core stops the campaign as it does a
 * suspended one, so nothing is written when they begin or end. Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_CAMPAIGNS_SHARD_HOURS_H
#define PR_SCHEDULER_SHARD_CAMPAIGNS_SHARD_HOURS_H

#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/queue_read.h"

/* Acts on the stored hours now, instead of within a second. */
void sched_shard_hours_follow(struct shard *s);
bool sched_shard_has_hours(struct shard *s, const struct qread_msg *msg);
/* When a lifetime of the message ends, which runs only within its campaign's hours. In the queue's time. */
uint64_t sched_shard_hours_expiry(struct shard *s, const struct qread_msg *msg, uint64_t start_ms,
                                  uint64_t lifetime_ms);

#endif
