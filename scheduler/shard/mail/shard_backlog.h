/* shard_backlog.h - a leader counts its mail that waits for daily budgets (backlog.h). Arrivals and results change the
 * counts at once. A recount in the background finds everything else: deletions, new routes, an earlier leader's mail.
 * Nothing is counted without such budgets. */
#ifndef PR_SCHEDULER_SHARD_MAIL_SHARD_BACKLOG_H
#define PR_SCHEDULER_SHARD_MAIL_SHARD_BACKLOG_H

#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/queue_read.h"

extern const struct shard_part sched_shard_backlog_part;

/* Counts the acknowledged message, and fills in ack->backlog. */
void sched_shard_backlog_add(struct shard *s, struct wire_enqueue_ack_item *ack);
void sched_shard_backlog_remove(struct shard *s, const struct qread_msg *msg, const struct pr_qread_group *group);

#endif
