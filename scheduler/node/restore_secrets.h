/* restore_secrets.h - tells whoever restores a backup which master keys its secrets need.
 *
 * Owns: nothing. Thread: that of the restore. Errors: none; it prints on standard error. */
#ifndef PR_SCHEDULER_NODE_RESTORE_SECRETS_H
#define PR_SCHEDULER_NODE_RESTORE_SECRETS_H

#include "common/conf/config.h"
#include "scheduler/storage/store/stage.h"

/* Appends a paragraph for each key that this machine lacks. */
void sched_restore_missing_keys(const struct pr_config *c, struct stage *first_shard, struct pr_buf *out);

#endif
