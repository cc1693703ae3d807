/* shard_life.h - whether the shard is open, closed or sealed, and when it may retire. It follows its own copy of the
 * cluster's record, so each change has a place in its log. */
#ifndef PR_SCHEDULER_SHARD_SHARD_LIFE_H
#define PR_SCHEDULER_SHARD_SHARD_LIFE_H

#include "scheduler/shard/shard_internal.h"

/* False: it takes no new mail. */
bool sched_shard_is_open(const struct shard *s);
/* True: it takes no heard events either. */
bool sched_shard_is_sealed(const struct shard *s);
/* For the leader: sets may_seal and may_retire. */
void sched_shard_life_report(const struct shard *s, struct wire_shard_report *r);

#endif
