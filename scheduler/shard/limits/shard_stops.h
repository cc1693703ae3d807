/* shard_stops.h - tells the core which destinations are suspended. Their gates lend no connections, but credit that
 * lanes gave earlier would still draw jobs. And a resumed domain must wait until its mail is back at its site. */
#ifndef PR_SCHEDULER_SHARD_LIMITS_SHARD_STOPS_H
#define PR_SCHEDULER_SHARD_LIMITS_SHARD_STOPS_H

#include "scheduler/shard/shard_internal.h"

/* The core's action. */
bool sched_shard_is_suspended(void *data, const struct sched_dest_ref *dest);
/* A row of this shard has changed. */
void sched_shard_stops_changed(struct shard *s);
/* Reads what has changed in the shard's rows and in the node's book. False: nothing has. *ret_moves: flows may have to
 * take another way, before the core is told. */
bool sched_shard_stops_refresh(struct shard *s, bool *ret_moves);

#endif
