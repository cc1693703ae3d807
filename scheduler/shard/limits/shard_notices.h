/* shard_notices.h - the events limit_near and limit_reached. A note in the shared cache keeps each from being repeated.
 */
#ifndef PR_SCHEDULER_SHARD_LIMITS_SHARD_NOTICES_H
#define PR_SCHEDULER_SHARD_LIMITS_SHARD_NOTICES_H

#include "common/mail/heard.h"

struct shard;

/* A limit of 0 is none. */
static inline bool limit_is_near(uint64_t used, uint64_t limit) { return limit > 0 && used >= limit - limit / 5; }

/* The event is not logged again within quiet_ms, unless `occasion` differs. */
void sched_shard_notice(struct shard *s, const struct mail_heard *event, uint64_t occasion, uint64_t quiet_ms);
/* For what every shard may find. Only one of them tells the tenant. */
void sched_shard_notice_hourly(struct shard *s, enum mail_event kind, struct pr_slice tenant, struct pr_slice limit);
/* Call it for new mail. */
void sched_shard_notice_queue(struct shard *s, struct pr_slice tenant);

#endif
