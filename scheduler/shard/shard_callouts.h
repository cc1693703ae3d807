/* shard_callouts.h - the end of a callout. */
#ifndef PR_SCHEDULER_SHARD_SHARD_CALLOUTS_H
#define PR_SCHEDULER_SHARD_SHARD_CALLOUTS_H

#include "scheduler/shard/shard_internal.h"

/* The next hop has answered: writes the note about the address. */
void sched_shard_callout_over(struct shard *s, const struct wire_result *in, struct pr_slice address);

#endif
