#include "scheduler/api/routes/routes.h"
#include "scheduler/api/api_caller.h"
#include "scheduler/api/api_join.h"
#include "scheduler/api/api_master_keys.h"
#include "scheduler/api/campaigns/campaigns.h"
#include "scheduler/api/customers/domain_actions.h"
#include "scheduler/api/customers/reply.h"
#include "scheduler/api/customers/webhook_status.h"
#include "scheduler/api/erasures/api_erasures.h"
#include "scheduler/api/names/known_names.h"
#include "scheduler/api/page.h"
#include "scheduler/api/stats/request.h"
#include "scheduler/api/wait/wait.h"

/* clang-format off */
#define OP(id, method, path, handler, ...) {method, API_V1 path, handler}, {method, API_V2 path, handler},
#define PLAIN(id, path, handler, ...) {"GET", path, handler},
const struct pr_http_route sched_node_routes[] = {
#include "scheduler/api/operations/table.inc"
};
const size_t sched_node_n_routes = PR_ARRAY_LEN(sched_node_routes);
/* clang-format on */

const struct api_operation *sched_operation_of(const struct pr_http_route *route)
{
    return &sched_operations[route - sched_node_routes];
}

bool sched_operation_means_cluster(const struct pr_http_request *req)
{
    return pr_slice_starts(pr_http_path(req), PR_SLICE_LIT(API_V2)) && pr_http_query(req, "node") == NULL &&
           sched_forward_hop(req) == PR_HTTP_DIRECT;
}
