/* plan_reserve.h - a plan keeps no room for transactional mail that its tenant cannot send. Thread: any. */
#ifndef PR_SCHEDULER_SHARD_PLAN_RESERVE_H
#define PR_SCHEDULER_SHARD_PLAN_RESERVE_H

#include "common/customers/objects.h"

struct customers;
struct pr_config;

/* The stored plan, with a reserve of 0 if it states none and nothing could use one. The result is never stored. */
struct cust_tenant sched_plan_in_force(struct customers *customers, const struct pr_config *config,
                                       struct pr_slice tenant, struct cust_tenant plan);

#endif
