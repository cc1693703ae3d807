/* ownership.h - the steps of change.c for a domain that another tenant holds: a claim, or a move.
 *
 * Thread: a worker of the HTTP server. Errors: those of sched_customer_fail. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_OWNERSHIP_H
#define PR_SCHEDULER_API_CUSTOMERS_OWNERSHIP_H

#include "scheduler/api/customers/reply.h"
#include "scheduler/api/customers/request.h"

/* Call it when the domain's holder has been looked up. */
PR_MUST_USE int sched_ownership_look_up(struct node *n, struct customer_request *q, struct request_item *item);
/* Commits the changes, one for each item, together with what their moves entail. They get the last revisions. */
PR_MUST_USE int sched_ownership_commit(struct node *n, struct customer_request *q, const struct cust_change *changes,
                                       struct cust_outcome *ret);

#endif
