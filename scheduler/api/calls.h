/* calls.h - how this node secures a call to another node's admin API. Borrows: the result borrows from the node's first
 * configuration. Thread: any. */
#ifndef PR_SCHEDULER_API_CALLS_H
#define PR_SCHEDULER_API_CALLS_H

#include "common/net/client/admin_tls.h"
#include "scheduler/api/context.h"

/* c: the present configuration. member: NULL if only cluster.nodes has that name. */
struct pr_admin_tls sched_admin_tls_to(struct node *n, const struct pr_config *c, struct pr_slice name,
                                       const struct wire_member *member);

#endif
