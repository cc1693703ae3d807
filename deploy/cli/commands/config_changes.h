/* config_changes.h - the comparison of `config diff`. Thread: main. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CONFIG_CHANGES_H
#define PR_DEPLOY_CLI_COMMANDS_CONFIG_CHANGES_H

#include "deploy/cli/client/api.h"

/* Compares `next`, which was loaded from `file`, with what this machine's scheduler uses. *ret: a new array of {"path",
 * "old", "new", "effect"}. */
int cli_config_changes(struct api *a, const struct pr_config *next, const char *file, json_t **ret);

#endif
