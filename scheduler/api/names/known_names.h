/* known_names.h - is there a tenant or campaign of this name? Mail makes both by naming them, so a typing error would
 * make a new one, which has none of the opt-outs, limits or suspensions.
 *
 * It reads only this node, whose shard 0 has the statistics of all shards. What cannot be read knows no name.
 * Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_NAMES_KNOWN_NAMES_H
#define PR_SCHEDULER_API_NAMES_KNOWN_NAMES_H

#include "scheduler/api/api.h"

/* For an operation with `names`. True after an error reply: the body has an unknown one, and lacks "new_name". */
bool sched_names_refuse(struct node *n, const struct pr_http_request *req, const struct api_operation *op,
                        struct pr_http_response *out);
/* GET /api/v2/names */
void sched_api_names(void *data, const struct pr_http_request *req, struct pr_http_response *out);

#endif
