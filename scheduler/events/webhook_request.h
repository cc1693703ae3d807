/* webhook_request.h - a batch as a request in the webhook's format, and what the answer means. All formats are signed
 * as www.standardwebhooks.com describes, besides their own way. For configured webhooks and those of tenants. Thread:
 * any. */
#ifndef PR_SCHEDULER_EVENTS_WEBHOOK_REQUEST_H
#define PR_SCHEDULER_EVENTS_WEBHOOK_REQUEST_H

#include "common/net/client/libcurl.h"
#include "scheduler/events/outlet.h"

struct webhook_request {
    struct pr_slice name;
    const char *secret, *previous_secret, *authorization; /* each may be NULL */
    enum cust_format format;
    const struct outlet_batch *batch;
};

/* Appends the value of Authorization. user_password, or else token; both may be empty. */
void sched_webhook_authorization(struct pr_slice user_password, struct pr_slice token, struct pr_buf *out);

/* Sets body and header fields. The handle borrows `text` and the result, which the caller frees. NULL: it could not be
 * signed. */
struct curl_slist *sched_webhook_compose(const struct pr_libcurl *lib, CURL *curl, const struct webhook_request *r,
                                         struct pr_buf *text);
/* Counts the answer's octets in a size_t, and ends a long one. It is not shown anywhere: it may repeat the request,
 * with its token. */
size_t sched_webhook_on_answer(char *bytes, size_t size, size_t n, void *data);
/* As outlet_ops.send. */
PR_MUST_USE int sched_webhook_judge(const struct pr_libcurl *lib, CURL *curl, CURLcode rc,
                                    struct outlet_failure *reterr);

#endif
