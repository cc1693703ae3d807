/* http.h - a small HTTP server (libmicrohttpd) with a route table, for every HTTP listener.
 *
 * Listens on TCP or a unix socket (mode 0660). Handlers run concurrently on its own small pool of threads, so a
 * slow scrape or listing never blocks a loop; with workers (options) it does not delay probes either. Limits, some
 * of which the options can change: header 16 KiB, body 1 MiB, 256 connections, half of them from one address, 30
 * s. clients.h says what happens at the limit.
 *
 * Every response has Cache-Control: no-store and X-Content-Type-Options: nosniff. The GET route also answers HEAD.
 * Unknown path: 404; known path with another method: 405 with Allow; body too large: 413; all with the body of
 * pr_http_error. Request data is borrowed until the handler returns. */
#ifndef PR_HTTP_HTTP_H
#define PR_HTTP_HTTP_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/bits.h"
#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/slice.h"

struct pr_http_request;
struct pr_slice pr_http_method(const struct pr_http_request *r);
struct pr_slice pr_http_path(const struct pr_http_request *r);  /* decoded, without query */
struct pr_slice pr_http_tail(const struct pr_http_request *r);  /* what `*` of the route matched, decoded: may contain
                                                                 * any byte except NUL, also a slash (written as %2F) */
struct pr_slice pr_http_target(const struct pr_http_request *r); /* path and query as written */
struct pr_slice pr_http_body(const struct pr_http_request *r);
const char *pr_http_query(const struct pr_http_request *r, const char *key); /* decoded; "" for a key without value */
/* From now on pr_http_query returns this value for this one key; NULL ends that. Both are borrowed. */
void pr_http_override_query(const struct pr_http_request *r, const char *key, const char *value);
/* Calls `each` for all parameters of the query in order, decoded; a name may occur more than once. */
typedef void (*pr_http_param_fn)(void *data, const char *name, const char *value);
void pr_http_params(const struct pr_http_request *r, pr_http_param_fn each, void *data);
const char *pr_http_header(const struct pr_http_request *r, const char *name);
/* A text that the guard leaves for the handler: what the caller is confined to. It is copied, and followed by a NUL. */
void pr_http_set_scope(const struct pr_http_request *r, struct pr_slice scope);
struct pr_slice pr_http_scope(const struct pr_http_request *r);

/* Address of the client, as text; empty for a unix socket. */
enum { PR_HTTP_CLIENT_LEN = 46 };
void pr_http_client(const struct pr_http_request *r, char ret[PR_HTTP_CLIENT_LEN]);
/* Where the request comes from: the unix socket, the loopback interface, elsewhere, or a server with for_roles. Appends
 * "uid 1000" or the address. */
enum pr_http_peer { PR_HTTP_PEER_UNIX, PR_HTTP_PEER_LOOPBACK, PR_HTTP_PEER_REMOTE, PR_HTTP_PEER_ROLE };
enum pr_http_peer pr_http_peer(const struct pr_http_request *r, struct pr_buf *out);

/* A response without a fixed end. `next` is called several times a second; it appends what is new and returns false at
 * the end. Both functions may be called on any thread, but never at the same time. */
struct pr_http_stream {
    bool (*next)(void *data, struct pr_buf *out);
    void (*free)(void *data);
    void *data;
    /* May be NULL; needs workers. `next` then runs on a worker like that request's handler, and may use it and wait. */
    const struct pr_http_request *request;
};

/* Takes a body piece by piece as it arrives, whatever its size; the handler is called at its end. `take` may wait, and the client
 * with it; false closes the connection. `free` is called when the request has ended, however it ends. All on one thread. */
struct pr_http_reader {
    bool (*take)(void *data, struct pr_slice piece);
    void (*free)(void *data);
    void *data;
};
/* The data of the request's reader, or NULL. */
void *pr_http_reader_data(const struct pr_http_request *r);

struct pr_http_header_line {
    const char *name, *value;
};

struct pr_http_response {
    unsigned status;          /* 0: 200 */
    const char *content_type; /* static; default application/json */
    struct pr_buf body;       /* the server takes it over and frees it */
    unsigned retry_after_s;   /* value of Retry-After; 0: no such header */
    const struct pr_http_header_line *headers; /* more headers, static, ended by a NULL name; or NULL */
    struct pr_http_stream stream;              /* used instead of the body if next is set; the server takes it over */
    const char *mark;                          /* name of one more header, whose value is mark_value; NULL: none */
    char mark_value[PR_BITS_TEXT + 16];
    struct pr_bits kept; /* passed from guard to finish */
};

/* {"error":{"code":..,"message":..}} with the given status. */
void pr_http_error(struct pr_http_response *out, unsigned status, const char *code, const char *fmt, ...) PR_PRINTF(4, 5);

/* For a server without `identify`: counts the request's connection for this tenant. */
void pr_http_name_tenant(const struct pr_http_request *r, struct pr_slice tenant);
/* 429 with Retry-After. */
void pr_http_over_share(struct pr_http_response *out, const char *resource);
/* The answer to this request is a 429 with a copy of this body, whatever its handler goes on to write. */
void pr_http_relay_refusal(const struct pr_http_request *r, struct pr_slice body, unsigned retry_after_s);

/* Adds the items of a list, separated by commas, to a header of the answer, each once. A request has at most one such
 * header; its name is static. */
void pr_http_add_items(const struct pr_http_request *r, const char *name, struct pr_slice items);

/* 302. The URL is printable ASCII. It takes the place of that header. */
void pr_http_redirect(const struct pr_http_request *r, struct pr_slice url, struct pr_http_response *out);

/* For requests that are allowed only over the unix socket. False: a 403 is in *out. */
bool pr_http_is_local(const struct pr_http_request *req, struct pr_http_response *out);
/* The same for an endpoint that is read piece by piece: `after` in the query is the "next" of the previous answer, 0 if
 * it is missing. False: a 403 or 400 is in *out. */
bool pr_http_reads_on(const struct pr_http_request *req, uint64_t *ret_after, struct pr_http_response *out);

typedef void (*pr_http_handler)(void *data, const struct pr_http_request *req, struct pr_http_response *out);
struct pr_http_route {
    const char *method;
    const char *path; /* exact, or with one star that stands for a whole, non-empty segment; two at the end: for several */
    pr_http_handler handler;
};

/* What to do with a new connection. */
enum pr_http_door {
    PR_HTTP_SHUT,    /* close it without reading */
    PR_HTTP_COUNTED, /* accept it, and call `leave` when it has ended */
    PR_HTTP_OPEN,
};

enum pr_http_hop { PR_HTTP_DIRECT, PR_HTTP_FORWARDED, PR_HTTP_LAST_HOP /* it is not forwarded again */, PR_HTTP_HOP_NR };
struct pr_http_caller {
    struct pr_buf tenant; /* whose shares the request uses; empty: nobody's. It grants no access */
    enum pr_http_hop hop;
};

/* The processor time for the requests of all tenants. Several listeners may use the same. */
struct pr_http_budget {
    uint64_t us_per_ms;
    _Atomic bool unlimited;
    _Atomic uint64_t spent_us; /* or left unused, since the clock began */
};

struct pr_http;
struct pr_http_certificate;
struct pr_log;
struct pr_http_options {
    struct pr_log *log;    /* for errors.h; may be NULL */
    const char *name;      /* static; of the listener, in the log */
    const char *unix_path; /* or NULL */
    bool for_roles;        /* the socket is in the roles' directory (bus_roles.h), so opening it proves no rights */
    const char *host;
    uint16_t port; /* 0: any */
    const char *socket; /* With host: path of a unix socket that serves the same routes, for those who may open it; or
                         * NULL. If it cannot be created, the server runs without it. */
    unsigned threads; /* 0: 2 */
    bool thread_per_connection; /* instead of `threads`: one for each connection, so handlers may wait */
    unsigned workers; /* Threads for handlers that may wait, so that other requests need not wait for them; 0: none */
    bool (*waits)(const struct pr_http_route *route); /* does this route's handler need a worker? NULL: all do */
    unsigned connections_max;   /* 0: 256 */
    size_t body_max;            /* 0: 1 MiB */
    const char *body_hint;      /* static; appended to the error about a larger body; or NULL */
    struct pr_http_certificate *certificate; /* certificate.h; NULL: no TLS. Not with `socket` */
    /* May be NULL. Called for a request with a body when its header is there. False: the body is not stored, so that
     * unauthorised clients use no memory. The handler is still called and must refuse the request. */
    bool (*admit)(void *data, const struct pr_http_request *req);
    /* May be NULL. The first call when the header is there; without thread_per_connection it must not wait. */
    void (*identify)(void *data, const struct pr_http_request *req, struct pr_http_caller *ret);
    unsigned tenant_connections; /* with identify: tenants share so many, besides connections_max */
    /* May be NULL; needs identify and workers. Tenants then get as many workers of their own (line.h), and share the memory for bodies. */
    struct pr_http_budget *tenant_budget;
    /* May be NULL; needs thread_per_connection. Called when the header is there, before admit. It sets ret->take if the body is
     * not to be collected. */
    void (*read)(void *data, const struct pr_http_request *req, struct pr_http_reader *ret);
    /* May be NULL: limits the memory for bodies. take_memory is called before each piece is stored; after a false the client
     * gets a 503 at the end of the request. give_memory returns the bytes when the request has ended. Called from any thread. */
    bool (*take_memory)(void *data, size_t bytes);
    void (*give_memory)(void *data, size_t bytes);
    /* May be NULL: then everybody may connect. Called for each TCP connection; IPv4 addresses are v4-mapped. Called from any thread. */
    enum pr_http_door (*enter)(void *data, const struct in6_addr *client);
    void (*leave)(void *data, const struct in6_addr *client);
    /* Called before each handler. False: the reply is in *out. NULL: everyone who can connect may use all routes. */
    bool (*guard)(void *data, const struct pr_http_request *req, const struct pr_http_route *route,
                  struct pr_http_response *out);
    /* May be NULL. Called after each handler, before the reply is sent. */
    void (*finish)(void *data, const struct pr_http_request *req, const struct pr_http_route *route,
                   struct pr_http_response *out);
    /* May be NULL. Called for each reply with a status from 400 on, also the server's own; it may replace status and body. */
    void (*shape_error)(const struct pr_http_request *req, struct pr_http_response *out);
    /* Both or none: called before guard and after finish; `end` gets what `begin` returned. */
    unsigned (*begin)(void *data);
    void (*end)(void *data, unsigned ticket);
};
/* routes must outlive the server; the first match is used. */
PR_MUST_USE int pr_http_start(const struct pr_http_options *o, const struct pr_http_route *routes, size_t n, void *data,
                              struct pr_http **ret, char **reterr_text);
uint16_t pr_http_port(const struct pr_http *h);
/* Waits for running handlers. NULL is a no-op. */
void pr_http_stop(struct pr_http *h);

#endif
