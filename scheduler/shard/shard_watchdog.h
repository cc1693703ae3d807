/* shard_watchdog.h - reports mail of a leading shard that is stuck (core/watchdog.h). Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_SHARD_WATCHDOG_H
#define PR_SCHEDULER_SHARD_SHARD_WATCHDOG_H

#include "scheduler/shard/shard.h"

void sched_shard_watchdog_second(struct shard *s);
void sched_shard_watchdog_credit(struct shard *s, const struct wire_credit *m);

#endif
