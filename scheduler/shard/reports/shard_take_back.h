/* shard_take_back.h - asks deliverers to give back jobs that were suppressed or stopped after they had left. */
#ifndef PR_SCHEDULER_SHARD_SHARD_TAKE_BACK_H
#define PR_SCHEDULER_SHARD_SHARD_TAKE_BACK_H

#include "common/base/clock.h"
#include "scheduler/storage/queue/suppress_news.h"

enum { TAKE_BACK_WAIT_MS = 1000 }; /* the deliverer may be silent, or wait for the last reply of the host */

enum take_back_cause {
    TAKE_BACK_NONE,
    TAKE_BACK_STOPPED, /* by a suspension, hold, deletion or throttle: a transaction that has begun is completed */
    TAKE_BACK_LISTED,  /* a recipient is on the suppression list: it is aborted until the final dot */
    TAKE_BACK_STALLED, /* its path makes no progress, and there is another: likewise */
    TAKE_BACK_NR,
};

struct shard;
struct wire_return;

/* *seen: as in pr_suppress_news_take. all: any address may have been listed. */
void sched_take_back_listed(struct shard *s, const struct suppress_news *news, uint64_t *seen, bool all);
/* Some job that has left may be stopped now. */
void sched_take_back_stopped(struct shard *s);
/* True: it has asked for all jobs that the news of the list concern. */
bool sched_take_back_searched(const struct shard *s);
/* True while a deliverer may still begin such a job, and is worth waiting for. */
bool sched_take_back_awaits(const struct shard *s, enum take_back_cause cause);

void sched_take_back_on_begun(struct shard *s, const struct wire_return *m);
/* True: its deliverer has answered that it is too late. */
bool sched_take_back_has_begun(const struct shard *s, uint64_t attempt_id);

#endif
