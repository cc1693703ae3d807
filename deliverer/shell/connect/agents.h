/* agents.h - starts delivery agents (deliverer/agent), and collects those that have ended. Thread: the worker's. */
#ifndef PR_DELIVERER_SHELL_AGENTS_H
#define PR_DELIVERER_SHELL_AGENTS_H

#include "deliverer/shell/connect/conn.h"

/* A stream to a new agent for the next hop of a domain; it ends when the stream does. NULL: *reterr_text, which is static, says why not. */
struct pr_stream *dlv_agents_start(struct conn *c, const struct pr_conf_route *hop, struct pr_slice domain, const char **reterr_text);
/* last: the worker ends, and forgets those that still run. */
void dlv_agents_collect(struct dlv_worker *w, bool last);

#endif
