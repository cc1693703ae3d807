/* recovery.h - the backups' thread's part in `backup repair` and `backup undo`. Both may take minutes.
 *
 * Owns: nothing. Errors: any, with a sentence. */
#ifndef PR_SCHEDULER_BACKUP_RECOVERY_H
#define PR_SCHEDULER_BACKUP_RECOVERY_H

#include "scheduler/backup/ownership.h"

/* After the claim: fetches the master keys, and waits until the leaders of those shards have repaired them. */
PR_MUST_USE int sched_backup_repair(const struct ownership *o, struct pr_bits shards, struct pr_buf *reterr);
PR_MUST_USE int sched_backup_undo(const struct ownership *o, struct pr_bits shards, const struct undo_options *options,
                                  struct pr_buf *report, struct pr_buf *reterr);

#endif
