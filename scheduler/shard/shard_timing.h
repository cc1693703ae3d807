/* shard_timing.h - the times of stored messages (core/message_times.h). Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_SHARD_TIMING_H
#define PR_SCHEDULER_SHARD_SHARD_TIMING_H

#include "scheduler/core/message_times.h"
#include "scheduler/shard/shard_internal.h"

struct sched_times sched_shard_times(struct shard *s, struct pr_slice envelope, uint64_t received_ms);
/* All zero unless the message comes from the queue of another MTA, where it has waited for *ret_age_ms. */
struct mail_imported sched_shard_imported(struct shard *s, struct pr_slice envelope, uint64_t *ret_age_ms);
/* After sched_shard_schedule, for such a message: sets its next attempt and its key. */
void sched_shard_resume(const struct shard *s, struct mail_imported m, uint64_t now_ms, struct cmd_enqueue *c);
/* The earliest time at which the message may be tried: now, or its release. */
uint64_t sched_shard_earliest(struct shard *s, uint64_t msg_id);
/* Sets when the groups of a message are due, when it expires and when it is checked first. */
void sched_shard_schedule(struct shard *s, const struct sched_times *t, uint64_t now_ms, uint64_t lifetime_ms, struct cmd_enqueue *c,
                          struct cmd_group *groups);

#endif
