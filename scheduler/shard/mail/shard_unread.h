/* shard_unread.h - messages that a leader cannot read, when no other replica can take over (shard_damage.h):
 *   - one whose content is unreadable is held, with a quarantine record, until the store is sound again;
 *   - one whose records are unreadable cannot even be held, so it is left out of the schedule in memory. */
#ifndef PR_SCHEDULER_SHARD_SHARD_UNREAD_H
#define PR_SCHEDULER_SHARD_SHARD_UNREAD_H

#include "scheduler/shard/shard_internal.h"

/* False: the records of the message cannot be read, so no ISSUE may be proposed. The core is told later. */
PR_MUST_USE bool sched_shard_can_issue(struct shard *s, const struct sched_issue *issue);
/* The job could not be built, and was not sent. */
void sched_shard_job_unread(struct shard *s, const struct sched_issue *issue, int error);
/* A chunk that a deliverer wants could not be read. True: tell the deliverer to give up; false: it will ask again. */
PR_MUST_USE bool sched_shard_chunk_unread(struct shard *s, const struct wire_body_get *m, int error);
/* Something unreadable was replaced: the messages that are held for damage get another try. */
void sched_shard_retry_unread(struct shard *s);

#endif
