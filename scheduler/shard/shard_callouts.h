/* shard_callouts.h - the end of a callout. */
#ifndef PR_SCHEDULER_SHARD_SHARD_CALLOUTS_H
#define PR_SCHEDULER_SHARD_SHARD_CALLOUTS_H

#include "scheduler/shard/shard_internal.h"

/* The next hop has answered; changes out so that the message ends. */
void sched_shard_callout_over(struct shard *s, const struct wire_result *in, struct pr_slice address,
                              struct cmd_rcpt_result *out);

#endif
