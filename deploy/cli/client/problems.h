/* problems.h - the problems in the answers of all schedulers to /api/v1/status. Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_PROBLEMS_H
#define PR_DEPLOY_CLI_CLIENT_PROBLEMS_H

#include <jansson.h>

#include "common/base/buf.h"

/* A new array with each problem once: an ingress or deliverer reports its own to every scheduler. */
json_t *cli_problems_of(const json_t *nodes);
/* Appends nothing if there are none. */
void cli_problems_print(const json_t *nodes, struct pr_buf *out);

#endif
