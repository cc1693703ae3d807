/* routes.h - serves the table of operations.
 *
 * Thread: an HTTP worker, after the caller has been checked. */
#ifndef PR_SCHEDULER_API_ROUTES_H
#define PR_SCHEDULER_API_ROUTES_H

#include "scheduler/api/api.h"
#include "scheduler/api/gather.h"

const struct api_operation *sched_operation_of(const struct pr_http_route *route);
static inline bool sched_operation_is_v2(const struct pr_http_route *route)
{
    return pr_slice_starts(pr_slice_str(route->path), PR_SLICE_LIT(API_V2));
}
/* For an operation with `one_node`: the request is to version 2, and names no node. */
bool sched_operation_means_cluster(const struct pr_http_request *req);

/* query.c. True after an error reply. */
bool sched_operation_refuse_query(const struct pr_http_request *req, const struct pr_http_route *route,
                                  struct pr_http_response *out);

/* openapi.c: appends the description of version 2. */
void sched_openapi_write(struct pr_buf *out);
void sched_api_openapi(void *data, const struct pr_http_request *req, struct pr_http_response *out);

/* cluster_answer.c: for the scopes API_OWNER, API_NODES and API_SHARDS. */
void sched_survey_answer(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route,
                         struct pr_http_response *out);
/* The same for another read of version 2, on behalf of the request's caller. Its walk must set the whole query. */
void sched_survey_get(struct node *n, const struct pr_http_request *req, struct pr_slice target,
                      struct pr_http_response *out);
/* ?node=* of version 1: the answers of all members, side by side. */
void sched_survey_unmerged(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route,
                           struct pr_http_response *out);

/* event_stream.c. after: a position of /api/v2/events; anything else means from now on. */
struct pr_http_stream sched_survey_event_stream(struct node *n, const struct pr_http_request *req, const char *after);

#endif
