/* api_master_keys.h - GET and POST /api/v1/master-keys. No answer contains a key. Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_API_MASTER_KEYS_H
#define PR_SCHEDULER_API_API_MASTER_KEYS_H

#include "common/http/http.h"

void sched_api_master_keys(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_master_keys_edit(void *data, const struct pr_http_request *req, struct pr_http_response *out);

#endif
