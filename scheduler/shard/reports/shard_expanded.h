/* shard_expanded.h - reports of success for mail to an alias. */
#ifndef PR_SCHEDULER_SHARD_SHARD_EXPANDED_H
#define PR_SCHEDULER_SHARD_SHARD_EXPANDED_H

#include "scheduler/shard/shard_internal.h"

/* Removes the request for success reports from recipients that come from one alias, and returns the aliases concerned.
 */
size_t sched_shard_expand(struct shard *s, const struct wire_enqueue_item *it, struct cmd_group *commands,
                          const struct mail_rcpt ***ret_originals);
/* Call it after the command that stores the message: reports to the sender that they were expanded. */
void sched_shard_report_expanded(struct shard *s, const struct cmd_enqueue *c, const struct mail_rcpt *const *originals,
                                 size_t n);

#endif
