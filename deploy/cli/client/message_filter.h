/* message_filter.h - selects messages by id or by filter options, in the form of the admin API. */
#ifndef PR_DEPLOY_CLI_CLIENT_MESSAGE_FILTER_H
#define PR_DEPLOY_CLI_CLIENT_MESSAGE_FILTER_H

#include <jansson.h>

#include "deploy/cli/base/cli.h"

/* The filter options as an object, empty if there are none. CLI_OK, or CLI_USAGE after printing why. */
int cli_select_filter(const struct cli *c, json_t **ret);
/* The same as "&key=value" for a query. */
int cli_select_query(const struct cli *c, struct pr_buf *out);

#endif
