/* shard_routed.h - the mail of a domain that waits at other destinations, because a route or a transport takes it there.
 *
 * Owns: nothing. Thread: the shard's. Errors: none. */
#ifndef PR_SCHEDULER_SHARD_SHARD_ROUTED_H
#define PR_SCHEDULER_SHARD_SHARD_ROUTED_H

#include "scheduler/shard/limits/shard_sites.h"

/* Flushes it for r->destination, and lists those destinations in r->sites. site: what the caller flushes itself, or NULL.
 * Returns the number of messages. */
uint64_t sched_shard_routed_flush(struct shard *s, struct admin_request *r, const struct site_domain *site);

#endif
