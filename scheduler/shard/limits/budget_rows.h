/* budget_rows.h - what shard 0 stores about daily budgets, so that every node can read it.
 *
 *   "warmup-by-volume"           the day until which an earlier release let warm-ups follow the date; 1: never
 *   "warmup-copy/SOURCE/BUDGET"  a copy of the keeper's record (quota_rows.h), for forecasts
 *
 * Thread: the shard's, for functions that take one. */
#ifndef PR_SCHEDULER_SHARD_LIMITS_BUDGET_ROWS_H
#define PR_SCHEDULER_SHARD_LIMITS_BUDGET_ROWS_H

#include "common/conf/delivery/warmup.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/rows.h"

extern const struct shard_part sched_shard_budget_rows_part;

/* 0: this node's replica of shard 0 does not have the row. */
uint64_t sched_by_volume_day(struct replicas *r);
/* Adds that row to the first entry of a restored shard 0, if the backup lacks it. */
PR_MUST_USE int sched_by_volume_day_restore(struct stage *state, pr_wall now, struct cmd_batch *batch);
struct quota_calendar sched_calendar_of(const struct pr_warmup *w, uint64_t by_volume_day);
/* Updates the copy of this ROW_WARMUP; data is the shard. A write may be lost, so call it again now and then. */
bool sched_shard_copy_budget(void *data, const struct pr_row *row);

#endif
