/* shard_schedules.h - the retry intervals and lifetimes that destinations have of their own (limits[]).
 *
 * A destination's lifetime is not stored with the message: its recipients may have several destinations, and a domain's
 * site is not known when the message arrives. Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_LIMITS_SHARD_SCHEDULES_H
#define PR_SCHEDULER_SHARD_LIMITS_SHARD_SCHEDULES_H

#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/queue_read.h"

/* sched_actions.retry */
size_t sched_shard_retry_of(void *data, struct pr_slice destination, const uint64_t **ret_intervals_ms);

/* When the message's recipients in this flow expire: with the message, or earlier. */
uint64_t sched_shard_flow_expiry(struct shard *s, const struct qread_msg *msg, uint32_t flow_id);
/* The same for a check, which is not after an attempt: the destination of the flow may not be known yet. */
bool sched_shard_flow_is_expired(struct shard *s, const struct qread_msg *msg, uint32_t flow_id);

/* Of a message's pending recipients. */
struct shard_expiries {
    uint64_t first_ms; /* when to look at them again; 0: no destination has a lifetime */
    uint64_t last_ms;
};
struct shard_expiries sched_shard_expiries(struct shard *s, const struct qread_msg *msg);

#endif
