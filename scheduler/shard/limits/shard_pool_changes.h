/* shard_pool_changes.h - gives a new member of a pool its share of the mail that is queued already.
 *
 * The sources of a message end with a hash of the members that they were drawn from. If the members have changed when
 * its first attempt is about to begin, they are drawn again. Mail that has been tried stays, because of greylisting. */
#ifndef PR_SCHEDULER_SHARD_POOL_CHANGES_H
#define PR_SCHEDULER_SHARD_POOL_CHANGES_H

#include "scheduler/shard/shard_internal.h"

/* True: the job is not sent, and its message moves to another source at the end of the turn. */
bool sched_shard_pool_change_withholds(struct shard *s, const struct sched_issue *issue);

#endif
