/* override.h - tells what operators have limited or suspended for a time. Thread: main. */
#ifndef PR_DEPLOY_CLI_COMMANDS_OVERRIDE_H
#define PR_DEPLOY_CLI_COMMANDS_OVERRIDE_H

#include <jansson.h>

#include "common/base/buf.h"

/* Appends "connections 2, rate 10/min". */
void cli_override_limits(const json_t *override, struct pr_buf *out);
/* Appends "in 1h59m", or the event that ends it. */
void cli_override_end(const json_t *override, struct pr_buf *out);
/* Notes how many suspensions go on, if any; without `all` those of all mail do not count. */
struct api;
void cli_say_suspensions(struct api *a, bool all);

#endif
