/* verify.h - is the message of a stranger from whom it says? The check at the end of the data (common/mailauth), and
 * what ingress.mailauth makes of its result.
 *
 * Thread: that of the connection. */
#ifndef PR_INGRESS_SHELL_VERIFY_H
#define PR_INGRESS_SHELL_VERIFY_H

#include "common/mailauth/mailauth.h"
#include "ingress/shell/checks/checks.h"

struct verify;

/* A message begins. False: no memory for it. */
PR_MUST_USE bool ing_verify_open(struct connection *c);
/* NULL is a no-op. */
void ing_verify_free(struct verify *v);
/* NULL: the message was not checked. */
const struct mailauth_results *ing_verify_results(const struct verify *v);

unsigned ing_verify_stages(const struct pr_config *config, const struct pr_conf_listener *listener);
enum check_answer ing_verify_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
void ing_verify_abort(struct connection *c);

#endif
