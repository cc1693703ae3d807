/* call.h - sends one request to one of our own HTTP servers and waits for the answer, with a deadline. It loads
 * libcurl, and uses no proxy.
 *
 * Owns: nothing; the caller frees the answer's body. Thread: any that may block; the process ignores SIGPIPE. */
#ifndef PR_HTTP_CALL_H
#define PR_HTTP_CALL_H

#include "common/base/bits.h"
#include "common/net/client/admin_tls.h"
#include "common/net/client/socket.h"

enum { HTTP_BODY_MAX = 1 << 30 };

struct pr_http_call {
    struct pr_socket_address to;
    struct pr_slice method, target; /* as written in the request line */
    struct pr_slice headers;        /* complete lines, each with its CRLF */
    struct pr_slice body;           /* JSON */
    uint64_t deadline_ms;
    uint64_t connect_ms; /* the longest wait for a TCP connection and its TLS handshake; 0: until the deadline */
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

/* The errors of socket.h; PR_EINVAL: the TLS handshake failed; PR_EPARSE: not HTTP; PR_ETOOBIG; PR_EIO: no libcurl. */
PR_MUST_USE int pr_http_call(const struct pr_http_call *c, struct http_answer *ret, const char **reterr_text);

bool pr_http_method_has_body(struct pr_slice method);
bool pr_http_method_changes(struct pr_slice method);

/* Takes the value of Postrider-Shards, if it is valid. "5/4": shards 0 and 2 of 4. */
void pr_http_answer_shards(struct pr_slice value, struct http_answer *r);
/* Takes a header field, if the answer has a place for it. */
void pr_http_answer_field(struct pr_slice name, struct pr_slice value, struct http_answer *r);

#endif
