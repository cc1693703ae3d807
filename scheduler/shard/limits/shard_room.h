/* shard_room.h - tenants' shares of a shard's flows, jobs in flight and event log. */
#ifndef PR_SCHEDULER_SHARD_SHARD_ROOM_H
#define PR_SCHEDULER_SHARD_SHARD_ROOM_H

#include "scheduler/shard/shard.h"

/* The resource of which this mail's tenant has used its share, or NULL. it->tenant is that of its flows. */
const char *sched_shard_room_lacks(struct shard *s, const struct wire_enqueue_item *it);
/* When deferred mail is tried again: later, if its tenant's deferrals would push the events of others out of the log.
 */
uint64_t sched_shard_room_for_retry(struct shard *s, struct pr_slice tenant, uint64_t due_ms);
/* May the campaign (pr_mail_flow_campaign) get so many more flows of its own? */
bool sched_shard_room_for_campaign(const struct shard *s, struct pr_slice campaign, size_t flows);
bool sched_shard_room_for_flow(const struct shard *s, struct pr_slice flow_tenant);
bool sched_shard_room_is_short(const struct shard *s);

void sched_shard_room_count(struct shard *s, struct pr_slice flow_tenant, bool added);
/* So many more recipient groups, or fewer, are on their way through the log. Each may bring a flow. */
void sched_shard_room_expect(struct shard *s, int64_t groups);
/* Any thread. See struct event_bounds. */
void sched_shard_room_for_events(struct shard *s, uint64_t size, uint64_t unread);

/* Is the tenant within its share of the event log? */
bool sched_shard_events_fit(struct shard *s, struct pr_slice tenant);

#endif
