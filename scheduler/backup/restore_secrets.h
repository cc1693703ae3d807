/* restore_secrets.h - the master keys of a restore: brings them from the storage, and names those that are missing.
 *
 * Owns: nothing. Thread: that of the restore. Errors: any, with a sentence. */
#ifndef PR_SCHEDULER_BACKUP_RESTORE_SECRETS_H
#define PR_SCHEDULER_BACKUP_RESTORE_SECRETS_H

#include "common/backup/storage.h"
#include "common/conf/config.h"
#include "scheduler/storage/store/stage.h"

PR_MUST_USE int sched_restore_master_keys(const struct pr_config *c, struct pr_storage *s, struct pr_slice of_backup,
                                          struct pr_buf *reterr);
/* Appends a paragraph for each key that this machine lacks. */
void sched_restore_missing_keys(const struct pr_config *c, struct stage *first_shard, struct pr_buf *out);

#endif
