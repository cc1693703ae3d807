/* backup.h - a backup of the queue as a directory: one folder of files per shard, and a manifest.
 *
 * Thread: main. Errors: exit codes, after printing why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_BACKUP_BACKUP_H
#define PR_DEPLOY_CLI_COMMANDS_BACKUP_BACKUP_H

#include "common/backup/manifest.h"
#include "deploy/cli/base/cli.h"

/* The exit code for an error of the storage. Frees the text. */
int cli_backup_code(int rc, struct pr_buf *why);
int cli_backup_write(const char *dir, const struct backup *b);
int cli_backup_read(const char *dir, struct backup *ret);
/* Checks that every file exists, with its size and hash. */
int cli_backup_verify(const char *dir, const struct backup *b);
/* These read every row. Hashes prove only that the files are those of the node, which may have been damaged there. */
int cli_backup_verify_shard(const char *dir, uint32_t shard);
int cli_backup_verify_content(const char *dir, const struct backup *b);
/* One line: "NAME WHAT: 4 shards, ...". */
int cli_backup_print(const char *name, const char *what, const struct backup *b);
/* Only the scheduler can open a queue's database. This fills in arguments[0]; the last one is NULL. */
int cli_backup_run_scheduler(char **arguments);
/* Reads a time or an age. 0: it is not in the past. */
uint64_t cli_backup_past_ms(const char *text);
/* Restores a backup in a temporary directory, which it removes. name NULL: as the options say. */
int cli_restore_rehearse(const struct cli *c, const char *name);

#endif
