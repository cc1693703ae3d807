/* inject_answers.h - counts the answers to requests that send mail (applications.h). Thread: the request's. */
#ifndef PR_INGRESS_SHELL_HTTP_INJECT_ANSWERS_H
#define PR_INGRESS_SHELL_HTTP_INJECT_ANSWERS_H

#include "ingress/shell/applications/applications.h"
#include "ingress/shell/http/inject_internal.h"

/* who: the owner of the request's secret; NULL: that is not valid now. */
struct application ing_inject_application(const struct inject *in, const struct pr_config *c,
                                          const struct pr_http_request *req, const struct principal *who);
/* An error must still have our own form, not a dialect's. */
void ing_inject_count_answer(const struct inject *in, const struct application *app,
                             const struct pr_http_response *out);

#endif
