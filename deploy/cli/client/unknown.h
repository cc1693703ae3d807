/* unknown.h - keeps a command from saying "none" of what the cluster does not know at present.
 *
 * Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_UNKNOWN_H
#define PR_DEPLOY_CLI_CLIENT_UNKNOWN_H

#include "deploy/cli/client/api.h"

bool cli_lacks_shards(const json_t *answer);
/* Prints that nothing was found, and returns CLI_NOTHING. If the answer lacks shards, it says that the result is
 * unknown, and returns CLI_PARTIAL. */
int cli_none(const json_t *answer, const char *fmt, ...) PR_PRINTF(2, 3);
/* Copies "missing_shards" from a page to the object that the command prints, and keeps those of earlier pages. */
void cli_add_missing_shards(json_t *into, const json_t *page);

#endif
