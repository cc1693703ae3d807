/* event_text.h - formats message events (/api/v2/events, .../trace) as lines for people. */
#ifndef PR_DEPLOY_CLI_CLIENT_EVENT_TEXT_H
#define PR_DEPLOY_CLI_CLIENT_EVENT_TEXT_H

#include <jansson.h>

#include "common/base/buf.h"

/* The event as one word ("deferred"), and as a sentence that is safe for a terminal. */
const char *cli_event_word(const json_t *e);
void cli_event_text(const json_t *e, struct pr_buf *out);

#endif
