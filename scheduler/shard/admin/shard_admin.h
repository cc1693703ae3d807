/* shard_admin.h - carries out the requests of operators. */
#ifndef PR_SCHEDULER_SHARD_SHARD_ADMIN_H
#define PR_SCHEDULER_SHARD_SHARD_ADMIN_H

#include "scheduler/shard/shard_internal.h"

void sched_shard_on_admin(struct shard *s, struct admin_request *r);

#endif
