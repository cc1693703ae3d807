/* shard_listing.h - destinations, sources and tenants with their waiting mail. */
#ifndef PR_SCHEDULER_SHARD_SHARD_LISTING_H
#define PR_SCHEDULER_SHARD_SHARD_LISTING_H

#include "scheduler/shard/shard_internal.h"

/* ADMIN_DESTINATIONS */
void sched_shard_list(struct shard *s, struct admin_request *r);

#endif
