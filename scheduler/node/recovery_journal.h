/* recovery_journal.h - gives the replica that a shard is recovered from what only the backups' journal still has, and
 * lists the mail that is lost. If the storage cannot be read, the recovery goes on without it.
 *
 * Thread: one that may block. */
#ifndef PR_SCHEDULER_NODE_RECOVERY_JOURNAL_H
#define PR_SCHEDULER_NODE_RECOVERY_JOURNAL_H

#include "scheduler/api/context.h"
#include "scheduler/storage/queue/fsm.h"

void sched_recovery_catch_up(struct node *n, uint32_t shard, struct fsm *f);

#endif
