/* GET /api/v2/caller: the role of whoever asks, so that a client can offer only what it may do. */
#ifndef PR_SCHEDULER_API_API_CALLER_H
#define PR_SCHEDULER_API_API_CALLER_H

#include "common/http/http.h"

void sched_api_show_caller(void *data, const struct pr_http_request *req, struct pr_http_response *out);

#endif
