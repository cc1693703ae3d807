/* shard_readers.h - decides for how long the shard remembers the readers of a campaign (reader_rows.h): for 90 days
 * after it was last run or had mail, in any shard. Each leader reports those times to shard 0, and reads the latest one
 * there before it forgets a campaign. For the leader. */
#ifndef PR_SCHEDULER_SHARD_CAMPAIGNS_SHARD_READERS_H
#define PR_SCHEDULER_SHARD_CAMPAIGNS_SHARD_READERS_H

#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/campaigns/reader_rows.h"

/* Call this before a reader's message is proposed. */
void sched_shard_readers_begin(struct shard *s);
struct reader_search sched_shard_readers_of(struct shard *s, const struct wire_enqueue_item *it);
/* Call this when the tokens of a run have been looked up. True: the shard may have lost some of its readers. */
bool sched_shard_readers_asked(struct shard *s, const struct wire_enqueue_item *it, const struct reader_search *q);

#endif
