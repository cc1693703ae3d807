/* shard_warmup.h - what the quotas of a shard (shard_quota.c) and its new sources (shard_warmup.c) need of each other.
 */
#ifndef PR_SCHEDULER_SHARD_SHARD_WARMUP_H
#define PR_SCHEDULER_SHARD_SHARD_WARMUP_H

#include "scheduler/shard/shard_internal.h"

/* Actions of the keeper; data is the shard. */
bool sched_shard_warmup_calendar(void *data, struct pr_slice name, struct quota_calendar *ret);
void sched_shard_warmup_tell(void *data, struct pr_slice name, const struct warmup_record *r, uint64_t budget);
/* This shard's keeper, which begins at the first call. NULL: the store cannot be read. */
struct quota_keeper *sched_shard_keeper(struct shard *s);

#endif
