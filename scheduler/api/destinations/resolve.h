/* resolve.h - the destination that a typed name stands for. Every operation that takes such a name asks here.
 *
 * Thread: an HTTP worker, which may wait two seconds for a deliverer's MX lookup. */
#ifndef PR_SCHEDULER_API_RESOLVE_H
#define PR_SCHEDULER_API_RESOLVE_H

#include "scheduler/api/context.h"

enum resolved_by {
    RESOLVED_ITSELF,
    RESOLVED_ROUTE,
    RESOLVED_HOSTED, /* ingress.hosted.route */
    RESOLVED_SITE,   /* its MX hosts, which may be a provider's */
    /* In the remaining cases the MX hosts would decide, and the destination is the domain. Best first. */
    RESOLVED_NO_HOSTS,
    RESOLVED_UNKNOWN,   /* no deliverer runs, or the DNS does not answer */
    RESOLVED_NOT_ASKED, /* also if this node leads no shard: then the others answer */
};

/* Appends the destination of a normalised name (sched_api_destination_plain). Afterwards, the shards that this node
 * leads count the domain's mail there. */
enum resolved_by sched_api_resolve(struct node *n, const struct pr_http_request *req, struct pr_slice name,
                                   struct pr_buf *out);
/* Its first step, which needs no MX lookup. */
enum resolved_by sched_api_resolve_route(struct node *n, struct pr_slice name, struct pr_buf *out);

#endif
