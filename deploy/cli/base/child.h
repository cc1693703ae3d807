/* child.h - runs a command in its own process and reads its output. Commands print while they run, and some callers
 * need to change the output before it is shown. Thread: main. */
#ifndef PR_DEPLOY_CLI_BASE_CHILD_H
#define PR_DEPLOY_CLI_BASE_CHILD_H

#include <stdio.h>
#include <sys/types.h>

#include "deploy/cli/base/cli.h"

struct cli_child {
    pid_t pid;
    FILE *out; /* the command's output */
};

/* CLI_OK, or an exit code after printing why. with_errors: includes standard error, in the order of writing. */
int cli_child_start(struct cli *c, int (*run)(struct cli *c), bool with_errors, struct cli_child *ret);
/* Waits for the command; returns its exit code. */
int cli_child_end(struct cli_child *child);

#endif
