/* page.h - the files of scheduler/dashboard, compiled in (cmake/embed.cmake). */
#ifndef PR_SCHEDULER_API_PAGE_H
#define PR_SCHEDULER_API_PAGE_H

#include "common/base/embedded.h"
#include "common/http/http.h"

struct page_file {
    const char *path, *type;
    const struct pr_embedded *content;
};
void sched_page_each(void (*each)(void *data, const struct page_file *f), void *data);
void sched_api_page(void *data, const struct pr_http_request *req, struct pr_http_response *out);

#endif
