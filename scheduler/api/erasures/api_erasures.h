/* api_erasures.h - the operations on erasures, and the node's side of the eraser. */
#ifndef PR_SCHEDULER_API_ERASURES_API_ERASURES_H
#define PR_SCHEDULER_API_ERASURES_API_ERASURES_H

#include "scheduler/api/api.h"
#include "scheduler/erasure/eraser.h"

void sched_api_erase(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_erasure(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_erasures(void *data, const struct pr_http_request *req, struct pr_http_response *out);
/* Once a second, on the main thread. */
void sched_node_tend_eraser(struct node *n);

#endif
