/* http_client.h - one HTTP/1.1 request over a unix socket or TCP, with a deadline.
 *
 * Owns: the response's body. Thread: any. */
#ifndef PR_DEPLOY_CLI_HTTP_CLIENT_H
#define PR_DEPLOY_CLI_HTTP_CLIENT_H

#include "common/base/buf.h"
#include "common/base/hex.h"
#include "common/conf/config.h"

enum { HTTP_HEAD_MAX = 64 << 10 };
#define HTTP_BODY_MAX ((uint64_t)1 << 30)

struct http_response {
    unsigned status;
    struct pr_buf body;
    uint64_t shards; /* from a scheduler: the shards that the answer covers, one bit each */
    unsigned n_shards; /* number of all shards; 0: not stated */
};

/* body empty: none is sent. PR_EUNAVAIL and PR_EDENIED (no connection: *reterr_text says why, static), PR_ETIMEOUT,
 * PR_ECLOSED (cut off), PR_EPARSE (not HTTP), PR_ETOOBIG. */
/* Over TCP this sends the token of $POSTRIDER_TOKEN, or the given one. */
PR_MUST_USE int cli_http_request_as(const struct pr_hostport *to, const char *token, const char *method,
                                    const char *path, struct pr_slice body, uint64_t deadline_ms,
                                    struct http_response *ret, const char **reterr_text);
PR_MUST_USE int cli_http_request(const struct pr_hostport *to, const char *method, const char *path,
                                 struct pr_slice body, uint64_t deadline_ms, struct http_response *ret,
                                 const char **reterr_text);

/* Appends "&name=value"; nothing if value is NULL. */
void cli_http_parameter(const char *name, const char *value, struct pr_buf *out);

/* Parses a response, which may arrive in pieces of any size. */
struct http_parser {
    struct pr_buf head;
    bool head_done, done, has_length;
    uint64_t length;
    struct http_response response;
};
PR_MUST_USE int cli_http_parse(struct http_parser *p, struct pr_slice in);
/* Call this when the connection has ended. PR_ECLOSED: the response is incomplete. */
PR_MUST_USE int cli_http_parse_end(struct http_parser *p);

#endif
