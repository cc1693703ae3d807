/* shard_cancels.h - refuses and deletes the mail of cancelled campaigns.
 *
 * A cancellation is a suspension (scheduler/state/suspension.h), which stops the mail at once. Deleting it may take
 * longer, and stores no position: a leader goes on for as long as the campaign's row counts queued mail. */
#ifndef PR_SCHEDULER_SHARD_SHARD_CANCELS_H
#define PR_SCHEDULER_SHARD_SHARD_CANCELS_H

#include "scheduler/shard/shard_internal.h"

/* The shard's suspension of this name has changed, or a new leader has found it. */
void sched_shard_cancels_note(struct shard *s, struct pr_slice name, bool cancelled);
bool sched_shard_is_cancelled(const struct shard *s, struct pr_slice name);
/* False: the message must be refused. */
bool sched_shard_cancels_admit(struct shard *s, const struct wire_enqueue_item *it);

#endif
