/* shard_clock.h - the shard's time, which decides when mail is due and when it expires. */
#ifndef PR_SCHEDULER_SHARD_SHARD_CLOCK_H
#define PR_SCHEDULER_SHARD_SHARD_CLOCK_H

#include "scheduler/shard/shard_internal.h"

/* The time for everything that concerns mail: .wall is the queue's time, not the wall clock. */
struct pr_now sched_shard_now(struct shard *s);
/* The wall clock as the majority of the members has it. */
pr_wall sched_shard_agreed_wall(const struct shard *s);
void sched_shard_clock_start(struct shard *s);
/* Before a new leader starts the core. */
void sched_shard_clock_lead(struct shard *s);
/* The remaining time in which it does not expire, because mail that has waited through an outage of all nodes is tried
 * first. 0: it expires normally. */
uint64_t sched_shard_spared_ms(const struct shard *s, uint64_t msg_id);

#endif
