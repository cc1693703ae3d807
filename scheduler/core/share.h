/* share.h - what the shell needs from the core to share a shard among tenants (common/base/shares/fair.h). Thread: the
 * core's.
 */
#ifndef PR_SCHEDULER_CORE_SHARE_H
#define PR_SCHEDULER_CORE_SHARE_H

#include "scheduler/core/sched.h"

/* Tenants share so many jobs in flight, or inflight_max if that is less. 0, as at the start: one may have all. */
void sched_share_jobs(struct sched *s, size_t jobs);
/* The largest tenant whose mail waits for that, or an empty name. Borrowed until the next event. */
struct pr_slice sched_share_exceeded(const struct sched *s);

/* Campaigns are named as pr_mail_flow_campaign does. */
size_t sched_campaign_flows(const struct sched *s, struct pr_slice campaign);
bool sched_has_tenant_stops(const struct sched *s);
/* True if the campaign is suspended or slowed in a way that this flow is not. */
bool sched_campaign_is_restrained(const struct sched *s, struct pr_slice campaign, uint32_t flow);

#endif
