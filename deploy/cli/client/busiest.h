/* busiest.h - the destinations with most mail. There may be a million, so each node tells only its largest ones.
 *
 * Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_BUSIEST_H
#define PR_DEPLOY_CLI_CLIENT_BUSIEST_H

#include "deploy/cli/client/fanout.h"

/* At least `most` if there are so many, the one with most mail first; 0: all. *ret_all: these are all there are. If not, call
 * cli_busiest_complete for those that are shown. */
int cli_busiest(struct api *a, size_t most, json_t **ret, bool *ret_all);
/* Replaces the figures by those of all nodes. Mail for a destination is on several, and need not be among the largest on each. */
void cli_busiest_complete(struct api *a, json_t *list);
/* Mail of all states. */
uint64_t cli_busiest_weight(const json_t *destination);

#endif
