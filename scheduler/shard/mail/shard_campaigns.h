/* shard_campaigns.h - has campaigns counted, and keeps the number of flows independent of the number of campaigns.
 *
 * A campaign has flows of its own while there is room. The other campaigns of a tenant share mixed flows. If one of
 * those is suspended or slowed, its mail is recognised when its turn comes, and moves to flows of its own. */
#ifndef PR_SCHEDULER_SHARD_SHARD_CAMPAIGNS_H
#define PR_SCHEDULER_SHARD_SHARD_CAMPAIGNS_H

#include "scheduler/shard/shard_internal.h"

/* Has the rows of campaign_rows.h made for the mail that is queued already, and kept from then on. */
void sched_shard_count_campaigns(struct shard *s);
/* The tenant of the flows for a message with so many recipient groups; in s->turn or borrowed. */
struct pr_slice sched_shard_flow_tenant(struct shard *s, struct pr_slice tenant, struct pr_slice campaign,
                                        size_t groups);
/* True: the flow is mixed, and the campaign of this job is suspended or slowed. */
bool sched_shard_campaign_restrains(struct shard *s, uint32_t flow_id, const struct sched_ref *ref);
/* True: the job must not be sent, and is taken care of. */
bool sched_shard_campaign_withholds(struct shard *s, const struct sched_issue *issue);

#endif
