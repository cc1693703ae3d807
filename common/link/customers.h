/* customers.h - tenants and their objects for one lane, of an ingress or a deliverer, over its links:
 *
 *   struct cust_ask ask = {.answered = on_answer, .owner = me};  // embedded in what lives until the answer
 *   if (pr_customers_ask(worker->customers, CUST_DOMAIN, name, &ask) != CUST_WAIT)
 *       use(&ask);                                     // FOUND, NONE or UNKNOWN; otherwise on_answer comes later
 *   pr_customers_cancel(worker->customers, &ask);      // harmless unless it waits
 *
 * Answers include each change that the lane has confirmed (scheduler/api/in_force.h), and are at most about a second
 * old. UNKNOWN comes after seven seconds. In a cluster without objects the answer is NONE at once. Names are compared
 * octet by octet, so bring domains into their normal form first.
 *
 * An ingress gets domains without private keys. A deliverer gets no credentials, and domains with the key that is
 * CUST_KEY_SIGNING in clear; if that has no bytes, the scheduler could not decrypt it and the mail must wait. Neither
 * gets webhooks, and only an ingress gets templates and lists.
 *
 * Owns: a cache of bounded size. Thread: that of the links. Reentrancy: `answered` may ask and cancel. */
#ifndef PR_LINK_CUSTOMERS_H
#define PR_LINK_CUSTOMERS_H

#include "common/customers/ask.h"

struct pr_customers;

enum cust_answer pr_customers_ask(struct pr_customers *c, enum cust_kind kind, struct pr_slice name,
                                  struct cust_ask *ask);
void pr_customers_cancel(struct pr_customers *c, struct cust_ask *ask);
/* True if the cluster is known to have no object of that kind, so that the caller can spare itself finding the name. */
bool pr_customers_has_none(const struct pr_customers *c, enum cust_kind kind);
bool pr_customers_has_several_tenants(const struct pr_customers *c);

#endif
