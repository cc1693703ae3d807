/* direct.h - the command runs the survey of a request to version 2 itself, for schedulers that are too old for it, or
 * that cannot reach each other's admin address.
 *
 * Thread: main. Errors: none; they are in the answer, and nothing is printed. */
#ifndef PR_DEPLOY_CLI_CLIENT_DIRECT_H
#define PR_DEPLOY_CLI_CLIENT_DIRECT_H

#include "deploy/cli/client/api.h"

/* Does the command reach a node from which this answer of version 2 has not heard? */
bool cli_direct_reaches_more(struct api *a, const json_t *answer);
/* False: the operation has no survey. */
bool cli_direct_ask(struct api *a, const char *method, const char *path, const char *body, struct http_answer *ret);

#endif
