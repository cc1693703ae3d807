/* backoffs.h - ends the back-offs of chosen destinations for a retry or a flush, on the nodes that have their gates.
 *
 * Owns: copies of the names. Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_BACKOFFS_H
#define PR_SCHEDULER_API_BACKOFFS_H

#include "common/base/map.h"
#include "scheduler/api/context.h"

/* All zero is empty. */
struct name_set {
    struct pr_map map; /* the values are the names */
};
void sched_name_set_add(struct name_set *set, struct pr_slice name);
void sched_name_set_fini(struct name_set *set);

/* Adds the domains, and the next hops and sites that they have in the shards that this node leads. */
void sched_backoffs_add_domains(struct node *n, const struct pr_http_request *req, const struct name_set *domains,
                                struct name_set *destinations);

/* These wait, and name what is missing, as scheduler/api/in_force.h says. */

/* Ends only those that deliverers enforce, such as a sender's. This makes no message due. */
void sched_backoffs_end_at_deliverers(struct node *n, const struct pr_http_request *req,
                                      const struct name_set *destinations);
/* Ends all of them, and makes the gates probe. */
void sched_backoffs_end(struct node *n, const struct pr_http_request *req, const struct name_set *destinations);
/* Ends those of sources, sites and recipient domains, at every destination. */
void sched_backoffs_end_everywhere(struct node *n, const struct pr_http_request *req);

#endif
