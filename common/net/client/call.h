/* call.h - sends one request to one of our own HTTP servers and waits for the answer, with a deadline. Other servers are asked with
 * libcurl.h. Owns: nothing; the caller frees the answer's body. Thread: any that may block. */
#ifndef PR_HTTP_CALL_H
#define PR_HTTP_CALL_H

#include "common/base/bits.h"
#include "common/net/client/admin_tls.h"
#include "common/net/client/socket.h"

enum { HTTP_HEAD_MAX = 64 << 10, HTTP_BODY_MAX = 1 << 30 };

struct pr_http_call {
    struct pr_socket_address to;
    struct pr_slice method, target; /* as written in the request line */
    struct pr_slice headers;        /* complete lines, each with its CRLF */
    struct pr_slice body;           /* JSON */
    uint64_t deadline_ms;
    uint64_t connect_ms; /* the longest wait for the connection; 0: until the deadline */
    size_t body_max;     /* of the answer; 0: HTTP_BODY_MAX */
    struct pr_admin_tls tls; /* not for a unix socket */
};

/* Headers about changes: see scheduler/api/in_force.h. */
#define PR_HTTP_UNCONFIRMED "Postrider-Unconfirmed"
#define PR_HTTP_CONFIRM "Postrider-Confirm"

struct http_answer {
    unsigned status;
    uint32_t retry_after_s; /* 0: not stated */
    char type[64]; /* Content-Type, cut to fit */
    char unconfirmed[1024]; /* likewise */
    struct pr_buf body;
    struct pr_bits shards; /* from a scheduler: the shards that the answer covers */
    unsigned n_shards;     /* number of all shards; 0: not stated */
};

/* The errors of socket.h and admin_tls.h; PR_EPARSE: not HTTP; PR_EVERSION: chunked; PR_ETOOBIG. */
PR_MUST_USE int pr_http_call(const struct pr_http_call *c, struct http_answer *ret, const char **reterr_text);

bool pr_http_method_has_body(struct pr_slice method);
bool pr_http_method_changes(struct pr_slice method);

/* Takes the value of Postrider-Shards, if it is valid. "5/4": shards 0 and 2 of 4. */
void pr_http_answer_shards(struct pr_slice value, struct http_answer *r);

/* Parses an answer, which may arrive in pieces of any size. */
struct http_parser {
    size_t body_max;
    struct pr_buf head;
    bool no_body, head_done, done, has_length;
    uint64_t length;
    struct http_answer answer;
};
PR_MUST_USE int pr_http_answer_parse(struct http_parser *p, struct pr_slice in);
/* Call this when the connection has ended. PR_ECLOSED: the answer is incomplete. */
PR_MUST_USE int pr_http_answer_parse_end(struct http_parser *p);

#endif
