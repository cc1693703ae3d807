/* delegate.h - asks policy servers for the rules of restriction lists, one question at a time for each client.
 *
 * Owns: the question. Thread: that of the worker. Errors: a server that does not answer is replaced by its default action. */
#ifndef PR_INGRESS_SHELL_DELEGATE_H
#define PR_INGRESS_SHELL_DELEGATE_H

#include "common/filter/access/access.h"

struct connection;
/* As pr_access_ops.ask. */
void ing_delegate_ask(void *data, const char *service, const struct pr_access_client *client);
/* Nobody waits for the answer any more. Idempotent. */
void ing_delegate_abort(struct connection *c);

#endif
