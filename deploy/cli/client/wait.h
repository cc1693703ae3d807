/* wait.h - the scheduler's answer to why mail waits, until when, and what cures it. Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_WAIT_H
#define PR_DEPLOY_CLI_CLIENT_WAIT_H

#include "deploy/cli/client/api.h"

/* The answer of /api/v2/wait to a query, or to one parameter. NULL after any failure, which is not printed. */
json_t *cli_wait_get(const struct api *a, const char *query);
json_t *cli_wait_about(const struct api *a, const char *parameter, const char *value);
/* Appends the lines "why", "expected" and "cure". answer may be NULL. */
void cli_wait_print(const json_t *answer, struct pr_buf *out);

#endif
