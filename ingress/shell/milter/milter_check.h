/* milter_check.h - milters as a check of the SMTP dialogue; see checks.h. */
#ifndef PR_INGRESS_SHELL_MILTER_CHECK_H
#define PR_INGRESS_SHELL_MILTER_CHECK_H

#include "ingress/protocol/milter_macros.h"
#include "ingress/shell/checks/checks.h"

unsigned ing_milter_stages(const struct pr_config *config, const struct pr_conf_listener *listener);
enum check_answer ing_milter_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
void ing_milter_abort(struct connection *c);
/* Finds out who is asked about the client. Again after another configuration: they are told everything anew. */
void ing_milter_begin(struct connection *c);
/* Sets what is known of the client's TLS. */
void ing_milter_tls(const struct connection *c, struct ing_milter_facts *f);
/* The content begins. False: no memory for it. */
PR_MUST_USE bool ing_milter_content(struct connection *c);

#endif
