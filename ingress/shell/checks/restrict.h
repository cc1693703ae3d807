/* restrict.h - the check that applies the restriction lists of the configuration (common/filter/access). Thread: the
 * connection's. */
#ifndef PR_INGRESS_SHELL_RESTRICT_H
#define PR_INGRESS_SHELL_RESTRICT_H

#include "ingress/shell/checks/checks.h"

unsigned ing_restrict_stages(const struct pr_config *config, const struct pr_conf_listener *listener);
enum check_answer ing_restrict_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
/* A client that came before a table of the lists for connect or helo changed is asked again at its next MAIL, by the three in this order. */
unsigned ing_restrict_again_stages(const struct pr_config *config, const struct pr_conf_listener *listener);
enum check_answer ing_restrict_ask_connect_again(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
enum check_answer ing_restrict_ask_helo_again(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
enum check_answer ing_restrict_passed_again(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
/* Do these lists ask this table? */
bool ing_restrict_judges_clients(const struct pr_config *config, const char *table);
void ing_restrict_abort(struct connection *c);

#endif
