/* summary.h - the result of an import or export: {NAME: count, ..., "left": [{"name", "reason"}]}. */
#ifndef PR_DEPLOY_CLI_MIGRATE_QUEUE_SUMMARY_H
#define PR_DEPLOY_CLI_MIGRATE_QUEUE_SUMMARY_H

#include "deploy/cli/client/api.h"

struct summary_row {
    const char *name, *label;
    size_t count;
};

/* Says at once, and notes in the array, that a message was not moved. */
void cli_summary_leave(json_t *left, const char *name, const char *reason);
/* Returns `code`, or CLI_PARTIAL if that is CLI_OK and something is left. */
int cli_summary_print(const struct cli *c, const struct summary_row *rows, size_t n, json_t *left, int code);

#endif
