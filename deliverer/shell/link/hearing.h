/* hearing.h - what a refusal means. */
#ifndef PR_DELIVERER_SHELL_HEARING_H
#define PR_DELIVERER_SHELL_HEARING_H

#include "deliverer/core/refusal.h"
#include "deliverer/shell/connect/conn.h"

/* For dlv_client_options.hear, with the connection as data. */
void dlv_hear(void *conn, struct dlv_verdict *v);
void dlv_hear_agent(void *conn, struct dlv_verdict *v);
/* Zero if there is none. */
struct dlv_rule dlv_rule_named(const struct conn *c, struct pr_slice name);

#endif
