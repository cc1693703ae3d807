/* hangup.h - whether a client still waits for its answer. Thread: any, until the request's handler returns. */
#ifndef PR_HTTP_HANGUP_H
#define PR_HTTP_HANGUP_H

#include <stdbool.h>

struct pr_http_request;

/* Also true for a client that has closed only its sending side: TCP does not tell the two apart. */
bool pr_http_has_hung_up(const struct pr_http_request *r);

#endif
