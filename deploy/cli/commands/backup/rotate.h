/* rotate.h - several backups in one folder, each named by its time. Thread: main. */
#ifndef PR_DEPLOY_CLI_COMMANDS_BACKUP_ROTATE_H
#define PR_DEPLOY_CLI_COMMANDS_BACKUP_ROTATE_H

#include "deploy/cli/base/cli.h"

/* Makes the folder if it is missing, and a new one in it: *out is "FOLDER/20261217T031700Z". CLI_OK, or an exit code after
 * printing why. */
int cli_rotate_next(const char *folder, uint64_t taken_s, struct pr_buf *out);
/* Removes complete backups except `made` and the newest `keep`, and incomplete ones more than a day old. Changes nothing else in
 * the folder. CLI_OK, or an exit code after printing why. */
int cli_rotate_old(const char *folder, const char *made, uint64_t now_s, unsigned keep);
/* Appends `path` if it is a backup; if it is a folder of several, the newest complete one in it. */
void cli_rotate_pick(const char *path, struct pr_buf *out);

#endif
