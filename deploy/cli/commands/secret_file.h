/* secret_file.h - finds and edits the files of users and of tokens, which have one line for each name.
 *
 * Thread: main. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_SECRET_FILE_H
#define PR_DEPLOY_CLI_COMMANDS_SECRET_FILE_H

#include "common/mail/mime/principal.h"
#include "deploy/cli/base/cli.h"

/* From --file or the configuration; the caller frees it. Links are resolved, so that their target is replaced. */
int cli_secret_file_path(const struct cli *c, enum principal_source of, char **ret);
/* Makes other writers wait until the descriptor is closed. -1: see errno. */
int cli_secret_file_lock(const char *path);
/* Replaces all lines of `name` by `line`, or appends it; an empty one deletes. Readers see the old file or the new. */
int cli_secret_file_change(const struct cli *c, enum principal_source of, struct pr_slice name, struct pr_slice line,
                           bool *ret_found);
/* Prints what the parser has said about the lines that it ignores. */
void cli_secret_file_notes(const char *path, const char *notes);

#endif
