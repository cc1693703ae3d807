/* shard_pools.h - the marks that follow the drawn sources of a message. They name no pool.
 * Results are allocated in s->turn, or borrowed. */
#ifndef PR_SCHEDULER_SHARD_POOLS_H
#define PR_SCHEDULER_SHARD_POOLS_H

#include "scheduler/shard/shard_internal.h"

#define SHARD_NOTICE_MARK ",~notice"
#define SHARD_CALLOUT_MARK ",~callout"

/* Marks the sources of a notice that we have written, so that it needs no budget. */
struct pr_slice sched_shard_mark_notice(struct shard *s, struct pr_slice drawn);
/* True: the pools have other members than when these sources were drawn. */
bool sched_shard_sources_outdated(const struct shard *s, struct pr_slice drawn);
/* The same sources, which now stay when their pools change. */
struct pr_slice sched_shard_pin_sources(struct pr_slice drawn);

#endif
