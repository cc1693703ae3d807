/* page.h - the files of scheduler/dashboard, compiled in (cmake/embed.cmake). */
#ifndef PR_SCHEDULER_API_PAGE_H
#define PR_SCHEDULER_API_PAGE_H

#include "common/http/http.h"

void sched_api_page(void *data, const struct pr_http_request *req, struct pr_http_response *out);

#endif
