/* domain_actions.h - POST /api/v1/domains/NAME/verify and /rotate. Thread: a worker of the HTTP server. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_DOMAIN_ACTIONS_H
#define PR_SCHEDULER_API_CUSTOMERS_DOMAIN_ACTIONS_H

#include "common/http/http.h"

void sched_api_domain_verify(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_domain_rotate(void *data, const struct pr_http_request *req, struct pr_http_response *out);

#endif
