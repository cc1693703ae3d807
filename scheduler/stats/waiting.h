/* waiting.h - counts the mail that waits in a shard now. Mail that is not tried has no events, so this reads the queue.
 *
 * Thread: one that may wait, on the shard's leader. Errors: those of the store and of admin_request.h. */
#ifndef PR_SCHEDULER_STATS_WAITING_H
#define PR_SCHEDULER_STATS_WAITING_H

#include "scheduler/stats/counter.h"

/* Replaces `out` by a page of facts without a time. backoffs: those of the whole cluster. */
PR_MUST_USE int sched_stats_count_waiting(const struct stats_counter *c, struct shard *s,
                                          const struct silences *backoffs, struct pr_buf *out);

#endif
