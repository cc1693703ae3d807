/* suppressed_check.h - the check at RCPT that refuses recipients on the suppression list (checks.h). Thread: the connection's. */
#ifndef PR_INGRESS_SHELL_SUPPRESSED_CHECK_H
#define PR_INGRESS_SHELL_SUPPRESSED_CHECK_H

#include "ingress/shell/checks/checks.h"

unsigned ing_suppressed_stages(const struct pr_config *config, const struct pr_conf_listener *listener);
enum check_answer ing_suppressed_check(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
/* Also when the connection ends. */
void ing_suppressed_abort(struct connection *c);

#endif
