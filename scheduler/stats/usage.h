/* usage.h - adds the monthly totals (usage_rows.h) to a count of the statistics, so that they share its position.
 * Thread: one at a time. Errors: those of the store. */
#ifndef PR_SCHEDULER_STATS_USAGE_H
#define PR_SCHEDULER_STATS_USAGE_H

#include "common/base/lru.h"
#include "scheduler/events/position.h"
#include "scheduler/state/month.h"
#include "scheduler/storage/queue/event.h"

struct usage_count {
    const struct pr_config *config;
    struct month month;
    struct pr_lru sums;         /* struct wire_usage by key */
    uint64_t first_ms, last_ms; /* wall times of the events; 0: there were none */
    struct pr_buf key, edits;
};

void sched_usage_init(struct usage_count *u, const struct pr_config *config);
void sched_usage_fini(struct usage_count *u);
/* For each event that the statistics count. False: this count should end. */
bool sched_usage_take(struct usage_count *u, const struct shard_log *log, const struct event *e);
/* Makes a CMD_STATS_USAGE of the CMD_STATS_EVENTS, unless there is nothing to store. It borrows from u. */
PR_MUST_USE int sched_usage_attach(struct usage_count *u, struct stage *zero, struct shard_log log, pr_wall now,
                                   struct cmd_stats *c);

#endif
