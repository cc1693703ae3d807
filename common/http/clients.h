/* clients.h - the open connections of one HTTP listener, and a thread that closes idle ones.
 *
 * At the limit, a new client waits in the listen queue until a connection ends. For it, the connection that has been
 * idle longest is closed, if that is a second or more. Idle means that we wait for the client: for its handshake, its
 * next request, or the rest of one. A client that is silent for HTTP_SILENT_S is closed in any case.
 *
 * A connection whose last request was a tenant's counts for that tenant's share instead. If the library accepts, it
 * cannot tell them apart, so a new client then gets in at once, and room is made afterwards.
 *
 * Borrows: all sockets but those that it awaits; it only shuts them down, and the library closes them. Thread: any. */
#ifndef PR_HTTP_CLIENTS_H
#define PR_HTTP_CLIENTS_H

#include <netinet/in.h>

#include "common/http/errors.h"

enum { HTTP_SILENT_S = 30 };

enum http_client_state {
    HTTP_CLIENT_IDLE,
    HTTP_CLIENT_STREAMING, /* we wait for more of a body that is being processed: only silence ends it */
    HTTP_CLIENT_SERVED,
};

struct http_clients_options {
    int listen_fd;
    unsigned limit;
    unsigned limit_of_address; /* 0: none. Beyond it, the address loses its own idlest connection. */
    unsigned limit_of_tenants; /* 0: they count for `limit`, and the largest is the first to lose an idle one */
    /* Accepts one connection; true: pr_http_client_new will follow. NULL: the library accepts, up to the limit. */
    bool (*accept)(void *data);
    /* Takes over a socket of pr_http_client_await that has become readable. */
    void (*heard)(void *data, int fd);
    void *data;
    struct http_errors *errors;
    struct pr_log *log;
};

struct http_clients;
struct http_clients *pr_http_clients_new(const struct http_clients_options *o);
PR_MUST_USE bool pr_http_clients_start(struct http_clients *all);
/* Call `stop` before the library stops, and `free` after that. */
void pr_http_clients_stop(struct http_clients *all);
void pr_http_clients_free(struct http_clients *all);

struct http_client;
struct http_client *pr_http_client_new(struct http_clients *all, int fd, const struct in6_addr *address);
/* Takes the socket, which counts as an idle connection until its client has sent something. */
void pr_http_client_await(struct http_clients *all, int fd, const struct in6_addr *address);
/* Call it before the socket is closed. */
void pr_http_client_free(struct http_client *c);
void pr_http_client_refuse(struct http_client *c);
/* Says whose request it carries; empty: no tenant's. Beyond its share, it replaces the idlest connection of a tenant
 * that has as many or more. False: there is none, so refuse the request. */
bool pr_http_client_assign(struct http_client *c, struct pr_slice tenant);
/* The client was heard. progress: its idle time begins anew. False: it has been closed, so do nothing for it. */
bool pr_http_client_set(struct http_client *c, enum http_client_state state, bool progress);
/* True: end the connection after this response, so that busy clients cannot keep a new one out. */
bool pr_http_client_gives_way(struct http_client *c);

#endif
