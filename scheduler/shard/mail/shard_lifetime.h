/* shard_lifetime.h - the default lifetime pauses while mail waits for us: for a daily budget, a configured rate, a
 * limit of its tenant, a suspension or a hold. Nothing is written when such a wait begins or ends. Instead, a daily
 * check of each message moves its expiry (scheduler/core/message_times.h). Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_MAIL_SHARD_LIFETIME_H
#define PR_SCHEDULER_SHARD_MAIL_SHARD_LIFETIME_H

#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/queue_read.h"

/* tenant: as flows have it. */
bool sched_shard_has_default_lifetime(struct shard *s, struct pr_slice tenant, enum mail_class class_);
/* When the message expires if it waits for us all the time. */
uint64_t sched_shard_last_expiry(struct shard *s, const struct qread_msg *msg);
/* Its expiry, or a later one if its lifetime has paused outside its campaign's hours. */
uint64_t sched_shard_expiry_by_hours(struct shard *s, const struct qread_msg *msg);
/* Since when some of its recipients have waited for us; UINT64_MAX: none does. */
uint64_t sched_shard_withheld_since(struct shard *s, const struct qread_msg *msg);

#endif
