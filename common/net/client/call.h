/* call.h - sends one request to another of our HTTP servers and waits for the answer, with a deadline. Call it only on threads that may
 * block, such as the server's pool. Answers above 64 MiB are refused. Owns: nothing; the answer is appended to *ret_body. Thread: any. */
#ifndef PR_HTTP_CALL_H
#define PR_HTTP_CALL_H

#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/slice.h"

struct pr_http_call {
    const char *unix_path; /* or NULL: then host and port */
    const char *host;
    uint16_t port;
    struct pr_slice method, target; /* as written in the request line */
    struct pr_slice headers;        /* complete lines, each with its CRLF */
    struct pr_slice body;           /* JSON */
    uint64_t timeout_ms;            /* for everything, of which at most 5 s to connect */
};
/* PR_EUNAVAIL: no connection; PR_ETIMEOUT; PR_EPARSE: not HTTP; PR_ETOOBIG. Appends the value of Content-Type to ret_type. */
PR_MUST_USE int pr_http_call(const struct pr_http_call *c, unsigned *ret_status, struct pr_buf *ret_type, struct pr_buf *ret_body);

#endif
