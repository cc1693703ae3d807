/* status_problems.h - the parts of cmd_status.c that `wait ready` and main.c use. */
#ifndef PR_DEPLOY_CLI_COMMANDS_STATUS_PROBLEMS_H
#define PR_DEPLOY_CLI_COMMANDS_STATUS_PROBLEMS_H

#include "deploy/cli/client/api.h"

/* Says on standard error which daemons, files and listeners have failed. */
void cli_note_failures(const struct api *a);
/* Prints what `status --check` says about wrong arguments, and returns its exit code. */
int cli_status_check_misused(void);

#endif
