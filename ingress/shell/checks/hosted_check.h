/* hosted_check.h - the checks about domains that are listed in tables; see hosted_check.c. Part of a connection. */
#ifndef PR_INGRESS_SHELL_HOSTED_CHECK_H
#define PR_INGRESS_SHELL_HOSTED_CHECK_H

#include "ingress/shell/checks/checks.h"

/* For the table of checks: first ask_given, and ask_results after the aliases. */
unsigned ing_hosted_stages(const struct pr_config *config, const struct pr_conf_listener *listener);
enum check_answer ing_hosted_ask_given(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
enum check_answer ing_hosted_ask_results(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
void ing_hosted_abort_check(struct connection *c);

#endif
