/* pace.h - how fast a destination's mail leaves, and the limits that have been learned for its sources. `d` is a
 * destination of the admin API. Thread: any. */
#ifndef PR_DEPLOY_CLI_CLIENT_PACE_H
#define PR_DEPLOY_CLI_CLIENT_PACE_H

#include <jansson.h>

#include "common/base/buf.h"

/* Messages that are due, or wait for a suspended tenant or source. */
uint64_t cli_api_destination_ready(const json_t *d);
/* Those that deliverers have, silent ones included. */
uint64_t cli_api_destination_inflight(const json_t *d);
/* The largest number of connections there may be, used or not. */
uint64_t cli_api_destination_limit(const json_t *d);
/* The state for display; `suspended` only if an operator has suspended the destination. */
const char *cli_api_destination_state(const json_t *d);

/* Calls `say` for the rate, its bound and the backlog, as far as they are known, and for the learned limits of at most
 * so many sources. */
void cli_pace_facts(const json_t *d, size_t sources, void (*say)(void *data, const char *what, const char *value),
                    void *data);
/* Appends a table of at most so many sources; 0: all. */
void cli_pace_table(const json_t *d, size_t sources, struct pr_buf *out);

#endif
