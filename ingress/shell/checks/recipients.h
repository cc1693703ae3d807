/* recipients.h - the check that refuses unknown recipients, where a table lists the known ones; see recipients.c. Part
 * of a connection. */
#ifndef PR_INGRESS_SHELL_RECIPIENTS_H
#define PR_INGRESS_SHELL_RECIPIENTS_H

#include "ingress/shell/checks/checks.h"
#include "ingress/shell/checks/known.h"

/* For the table of checks. */
unsigned ing_recipients_stages(const struct pr_config *config, const struct pr_conf_listener *listener);
enum check_answer ing_recipients_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
void ing_recipients_abort(struct connection *c);

#endif
