/* shard_quota.h - quotas of tenants and warm-up budgets, which the leaders of the shards lend to each other. */
#ifndef PR_SCHEDULER_SHARD_SHARD_QUOTA_H
#define PR_SCHEDULER_SHARD_SHARD_QUOTA_H

#include "common/wire/peer.h"
#include "scheduler/shard/shard_internal.h"

/* from: the member, 0 for this node. */
void sched_shard_quota_heard(struct shard *s, uint64_t from, struct wire_peer_msg *m);
/* This shard's keeper, which begins at the first call. NULL: the shard is no home, or the store cannot be read. */
struct quota_keeper *sched_shard_keeper(struct shard *s);
/* NULL: it has not begun, or another node leads. */
struct quota_keeper *sched_shard_running_keeper(const struct shard *s);
/* Actions of the core; data is the shard. */
bool sched_shard_quota_of(void *data, struct pr_slice tenant, struct pr_slice destination, struct sched_quota *ret);
bool sched_shard_shared_quota(void *data, struct pr_slice destination, struct pr_buf *name, struct sched_quota *ret);
void sched_shard_quota_ask(void *data, const struct quota_ask *ask);

#endif
