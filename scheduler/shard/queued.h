/* queued.h - what a tenant has in the queue of the whole cluster.
 *
 * A node counts in its own replicas. Shards that are not on all nodes also publish their largest tenants in shard 0. */
#ifndef PR_SCHEDULER_SHARD_QUEUED_H
#define PR_SCHEDULER_SHARD_QUEUED_H

#include "common/wire/rows.h"

struct replicas;
struct shard;

/* Messages and bytes. Any thread. */
struct wire_queued sched_queued_in_cluster(struct replicas *r, struct pr_slice tenant);
/* What the tenant itself may know: without the mail of an earlier holder of its name, as far as this node stores it. */
struct wire_queued sched_queued_in_tenure(struct replicas *r, struct pr_slice tenant);
/* sched_queued_in_cluster for a leader, cheap enough for each message. */
struct wire_queued sched_shard_queued(struct shard *s, struct pr_slice tenant);
/* Has the index by tenant built (tenant_mail.h). A cluster that has never had tenants does not need it. */
void sched_shard_index_tenants(struct shard *s);

#endif
