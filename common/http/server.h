/* server.h - shared by server.c, which sets up a listener and its connections, and http.c, which serves requests. */
#ifndef PR_HTTP_SERVER_H
#define PR_HTTP_SERVER_H

#include <microhttpd.h>

#include "common/http/clients.h"
#include "common/http/http.h"
#include "common/http/share.h"

/* For clients that do not read their response. Silent ones are closed earlier (clients.h), because in libmicrohttpd
 * 0.9.75 a connection's own thread spins during the last second of this time. */
enum { HTTP_LIBRARY_TIMEOUT_S = HTTP_SILENT_S + 5 };

struct pr_http {
    struct pr_http_options o; /* with defaults; its addresses are valid only during the start */
    struct MHD_Daemon *daemon;
    struct MHD_Daemon *psk_daemon; /* for the clients that begin with TLS where others need not; or NULL */
    struct pr_http *beside;        /* a second server, for the unix socket; or NULL */
    const struct pr_http_route *routes;
    size_t n_routes;
    void *data;
    struct http_errors *errors;
    struct http_clients *clients;
    struct http_streams *streams;
    struct http_workers *workers;        /* NULL: handlers run on the library's threads */
    struct http_workers *tenant_workers; /* NULL without tenant_budget */
    struct pr_share tenant_memory;
    char *unix_path;
    int listen_fd;
    uint16_t port;
};

struct http_workers *pr_http_workers_of(const struct pr_http_request *r);
uint64_t pr_http_charged_us(const struct pr_http_request *r); /* so far; see pr_http_charge */
struct http_client *pr_http_client_of(struct MHD_Connection *connection);

/* Callbacks of the library; cls is the struct pr_http. */
size_t pr_http_on_unescape(void *cls, struct MHD_Connection *connection, char *text);
void *pr_http_on_uri(void *cls, const char *uri, struct MHD_Connection *connection);
enum MHD_Result pr_http_on_request(void *cls, struct MHD_Connection *connection, const char *url, const char *method,
                                   const char *version, const char *upload, size_t *upload_size, void **request);
void pr_http_on_completed(void *cls, struct MHD_Connection *connection, void **request,
                          enum MHD_RequestTerminationCode code);

#endif
