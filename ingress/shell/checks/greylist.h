/* greylist.h - applies ingress.greylist for rules with `if: greylist`: asks what the cluster remembers, and remembers what follows
 * (ingress/cluster/greylist.h).
 *
 * Owns: one question for each client. Thread: that of the worker. Errors: if nobody remembers, the mail is accepted. */
#ifndef PR_INGRESS_SHELL_GREYLIST_H
#define PR_INGRESS_SHELL_GREYLIST_H

struct connection;
/* As pr_access_ops.greylist. */
void ing_greylist_ask(void *data);
/* Nobody waits for the answer any more. Idempotent. */
void ing_greylist_abort(struct connection *c);

#endif
