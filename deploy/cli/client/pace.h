/* pace.h - how fast a destination's mail leaves, and the limits that have been learned for its sources. `d` is a
 * destination of the admin API, merged from all nodes. Thread: any. */
#ifndef PR_DEPLOY_CLI_CLIENT_PACE_H
#define PR_DEPLOY_CLI_CLIENT_PACE_H

#include <jansson.h>

#include "common/base/buf.h"

/* How long the due mail takes at the present rate; 0: unknown, or none waits. */
uint64_t cli_pace_done_in_ms(const json_t *d);
/* Calls `say` for the rate, its bound and the backlog, as far as they are known, and for the learned limits of at most
 * so many sources. */
void cli_pace_facts(const json_t *d, size_t sources, void (*say)(void *data, const char *what, const char *value),
                    void *data);
/* Appends a table of at most so many sources; 0: all. */
void cli_pace_table(const json_t *d, size_t sources, struct pr_buf *out);

#endif
