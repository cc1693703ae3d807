/* quota_rows.h - what the keeper of quotas (scheduler/core/quota.h) stores in its shard.
 *
 *   "budget/NAME"           a tenant's quota: length of the period, its number, messages
 *   "warmup/SOURCE/BUDGET"  a warm-up budget: struct warmup_record
 *   "lent/N"                upper bounds of what shard N may have (scheduler/core/quota_bounds.h)
 *
 * Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_QUOTA_ROWS_H
#define PR_SCHEDULER_SHARD_QUOTA_ROWS_H

#include "scheduler/shard/shard_internal.h"

/* Actions of the keeper; data is the shard. */
bool sched_shard_quota_store(void *data, uint64_t id, const struct quota_spent *spent);
bool sched_shard_quota_store_bounds(void *data, uint32_t shard, struct pr_slice bounds);
/* Gives a new keeper all rows. An error of the store. */
PR_MUST_USE int sched_shard_quota_rows(struct shard *s, struct quota_keeper *k);
/* The hook of ROW_BUDGET: deleting the row resets the quota. */
bool sched_shard_budget_write(struct shard *s, struct admin_request *r, const struct pr_row *row);
/* The hook of ROW_WARMUP: a keeper that does not know the budget yet takes it from the row. */
bool sched_shard_warmup_write(struct shard *s, struct admin_request *r, const struct pr_row *row);
/* The shard has just been recovered from a stale state, so any shard may have tickets that no row covers. */
bool sched_shard_quota_lacks_bounds(struct shard *s);

#endif
