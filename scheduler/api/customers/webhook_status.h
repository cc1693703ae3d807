/* webhook_status.h - GET /api/v1/webhooks/TENANT/LABEL/status. Thread: a worker of the HTTP server. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_WEBHOOK_STATUS_H
#define PR_SCHEDULER_API_CUSTOMERS_WEBHOOK_STATUS_H

#include "common/http/http.h"

void sched_api_webhook_status(void *data, const struct pr_http_request *req, struct pr_http_response *out);

#endif
