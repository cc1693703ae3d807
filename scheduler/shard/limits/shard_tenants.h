/* shard_tenants.h - the limits and lifetimes of tenants for a shard's leader, from the file and from shard 0. */
#ifndef PR_SCHEDULER_SHARD_LIMITS_SHARD_TENANTS_H
#define PR_SCHEDULER_SHARD_LIMITS_SHARD_TENANTS_H

#include "common/conf/tenant_terms.h"
#include "common/wire/rows.h"
#include "scheduler/shard/shard_internal.h"

void sched_shard_tenant_terms(struct shard *s, struct pr_slice tenant, struct pr_tenant_terms *ret);
uint64_t sched_shard_tenant_lifetime(struct shard *s, struct pr_slice tenant, enum mail_class class_);
/* Messages and bytes; 0: no limit. */
struct wire_queued sched_shard_tenant_queue_limits(struct shard *s, struct pr_slice tenant, enum mail_class class_);
/* True if mail would wait for the stored tenants here, so that another node should lead. */
bool sched_shard_misses_tenants(const struct shard *s);

#endif
