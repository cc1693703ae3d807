/* shard_customers.h - what a replica of shard 0 does for customers.h and common/link/customers.h. */
#ifndef PR_SCHEDULER_SHARD_SHARD_CUSTOMERS_H
#define PR_SCHEDULER_SHARD_SHARD_CUSTOMERS_H

#include "scheduler/shard/shard_internal.h"

/* What lanes are told; zeroed in other shards. */
struct wire_customers_state sched_shard_customers_state(const struct shard *s);
/* Any replica answers. role: that of the key which the lane has proved. */
void sched_shard_on_customers(struct shard *s, const struct peer *from, enum wire_role role,
                              const struct wire_customers *m);
/* The leader proposes r->command, a CUSTOMERS, and finishes the request. */
void sched_shard_customers_write(struct shard *s, struct admin_request *r);

#endif
