/* shard_take_back.h - asks deliverers to give back the jobs of recipients who were listed after the job had left. For shard_suppress.c. */
#ifndef PR_SCHEDULER_SHARD_SHARD_TAKE_BACK_H
#define PR_SCHEDULER_SHARD_SHARD_TAKE_BACK_H

#include "common/base/clock.h"
#include "scheduler/storage/queue/suppress_news.h"

enum { TAKE_BACK_WAIT_MS = 1000 }; /* the deliverer may be silent, or wait for the last reply of the host */

struct shard;
struct take_back;
/* Its first turn looks at all jobs, because an earlier leader may have failed before it could. */
struct take_back *sched_take_back_new(struct shard *s);
/* NULL is a no-op. */
void sched_take_back_free(struct take_back *t);

/* *seen: as in pr_suppress_news_take. */
void sched_take_back_listed(struct take_back *t, const struct suppress_news *news, uint64_t *seen);
/* True if it has asked for all jobs that the news so far concern. */
bool sched_take_back_searched(const struct take_back *t);
/* True if a job that it asked for within TAKE_BACK_WAIT_MS is still out. */
bool sched_take_back_awaits(const struct take_back *t);
void sched_take_back_turn(struct take_back *t);
pr_mono sched_take_back_deadline(const struct take_back *t);

#endif
