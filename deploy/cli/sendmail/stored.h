/* stored.h - a message of our queue in the form of Postfix's. Thread: main. */
#ifndef PR_DEPLOY_CLI_SENDMAIL_STORED_H
#define PR_DEPLOY_CLI_SENDMAIL_STORED_H

#include "deploy/cli/client/api.h"

/* The message as the admin API describes it. An exit code; CLI_NOTHING: it is not in the queue. */
int cli_stored_describe(struct api *a, const char *id, json_t **ret);
/* Fetches its content, and writes the queue file into an empty buffer. An exit code. */
int cli_stored_format(struct api *a, const json_t *message, struct pr_buf *out);
/* Postfix's queue for its state: active, deferred or hold. */
const char *cli_stored_queue(const json_t *message);

#endif
