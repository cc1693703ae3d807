/* action.h - an action on messages. One by filter is done in steps, so that the timeout applies to each of them.
 *
 * Thread: main. Errors: exit codes, after saying why and what remains. */
#ifndef PR_DEPLOY_CLI_CLIENT_ACTION_H
#define PR_DEPLOY_CLI_CLIENT_ACTION_H

#include "deploy/cli/client/api.h"

#define CLI_ACTIONS CLI_API_V2 "actions"

/* body: borrowed. *ret: the outcome of all steps together, or NULL; release it after an error too. */
int cli_act(struct api *a, json_t *body, json_t **ret);

#endif
