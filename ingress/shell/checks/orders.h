/* orders.h - what access tables and policy servers order for the mail of one client beside accepting it: HOLD, PREPEND, DISCARD,
 * REDIRECT, BCC and FILTER. An order at connect or EHLO counts for each message of the session; a later one counts for its message.
 *
 * Owns: copies of the orders, in connection.orders. Thread: the connection's. */
#ifndef PR_INGRESS_SHELL_ORDERS_H
#define PR_INGRESS_SHELL_ORDERS_H

#include "common/filter/access/access.h"
#include "ingress/core/session.h"

struct connection;

/* A list has accepted the command. What the session itself does with a message goes into the verdict, which borrows it. */
void ing_orders_take(struct connection *c, enum pr_access_stage stage, const struct pr_access_orders *given, struct ing_verdict *verdict);
/* After a reload: forgets the orders of lists that are gone, and those for the last message. */
void ing_orders_renew(struct connection *c);
/* As ing_upload_commit, and carries out the orders. */
void ing_orders_commit(struct connection *c, const struct mail_envelope *envelope, struct pr_buf *last);
void ing_orders_free(struct connection *c);

#endif
