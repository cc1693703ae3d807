#include "common/http/server.h"

#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/http/certificate.h"
#include "common/http/listen.h"
#include "common/http/streams.h"
#include "common/http/workers.h"
#include "common/sys/broker.h"

enum {
    BODY_MAX = 1024 * 1024,
    MEMORY_PER_CONNECTION = 32 * 1024, /* half of it is for reading, so a header may have 16 KiB */
    CONNECTIONS_MAX = 256,
    TENANT_MEMORY = 64 * 1024 * 1024,
    TENANT_MEMORY_FLOOR = 256 * 1024,
    THREADS_MIN = 2, /* of a pool, in the library */
    STACK_BYTES = 512 * 1024,
    TLS_HANDSHAKE = 22, /* the first octet that a TLS client sends (RFC 8446 5.1) */
};

/* --- connections --- */

struct http_connection {
    struct http_client *client;
    void *certificate;
    struct in6_addr address;
    enum pr_http_door door;
};

struct http_client *pr_http_client_of(struct MHD_Connection *connection)
{
    const struct http_connection *c =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    return c->client;
}

static bool client_address(const struct sockaddr *a, struct in6_addr *ret)
{
    if (a == NULL || (a->sa_family != AF_INET && a->sa_family != AF_INET6))
        return false;
    *ret = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
    if (a->sa_family == AF_INET6)
        *ret = ((const struct sockaddr_in6 *)(const void *)a)->sin6_addr;
    else
        memcpy(&ret->s6_addr[12], &((const struct sockaddr_in *)(const void *)a)->sin_addr, 4);
    return true;
}

static struct http_connection *begin_connection(const struct pr_http *h, struct MHD_Connection *connection)
{
    struct http_connection *c = pr_new(struct http_connection);
    int fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    const union MHD_ConnectionInfo *from = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    bool tcp = from != NULL && client_address(from->client_addr, &c->address);
    if (h->o.certificate != NULL)
        c->certificate = pr_http_certificate_lend(h->o.certificate, connection);
    c->door = tcp && h->o.enter != NULL ? h->o.enter(h->data, &c->address) : PR_HTTP_OPEN;
    c->client = pr_http_client_new(h->clients, fd, &c->address);
    if (c->door == PR_HTTP_SHUT)
        pr_http_client_refuse(c->client);
    return c;
}

static void on_connection(void *cls, struct MHD_Connection *connection, void **context,
                          enum MHD_ConnectionNotificationCode what)
{
    const struct pr_http *h = cls;
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        *context = begin_connection(h, connection);
        return;
    }
    struct http_connection *c = *context;
    if (c->door == PR_HTTP_COUNTED)
        h->o.leave(h->data, &c->address);
    pr_http_certificate_release(c->certificate);
    pr_http_client_free(c->client);
    pr_free(c);
}

/* At its limit a pool stops accepting, but with a thread for each connection the library would accept and close. So
 * there we accept, and also where the first octet chooses between two daemons. */
static bool accepts_itself(const struct pr_http_options *o)
{
    return o->thread_per_connection || pr_http_certificate_is_psk(o->certificate);
}

static bool accept_connection(void *data)
{
    const struct pr_http *h = data;
    struct sockaddr_storage from = {0};
    socklen_t n = sizeof from;
    int fd = accept4(h->listen_fd, (struct sockaddr *)&from, &n, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0)
        return false;
    if (h->psk_daemon == NULL)
        return MHD_add_connection(h->daemon, fd, (struct sockaddr *)&from, n) == MHD_YES; /* it takes fd in any case */
    struct in6_addr address = {0};
    (void)client_address((struct sockaddr *)&from, &address);
    pr_http_client_await(h->clients, fd, &address);
    return true;
}

static void choose_daemon(void *data, int fd)
{
    const struct pr_http *h = data;
    struct sockaddr_storage from = {0};
    socklen_t n = sizeof from;
    uint8_t first = 0;
    if (recv(fd, &first, 1, MSG_PEEK) == 1 && getpeername(fd, (struct sockaddr *)&from, &n) == 0)
        (void)MHD_add_connection(first == TLS_HANDSHAKE ? h->psk_daemon : h->daemon, fd, (struct sockaddr *)&from, n);
    else
        (void)close(fd);
}

/* --- life --- */

static int http_fail(const struct pr_http_options *o, const char *why, char **reterr_text)
{
    struct pr_buf b;
    pr_buf_init(&b);
    if (o->unix_path != NULL)
        pr_buf_printf(&b, "cannot serve HTTP on unix:%s: %s", o->unix_path, why);
    else
        pr_buf_printf(&b, "cannot serve HTTP on %s port %u: %s", o->host == NULL ? "*" : o->host, o->port, why);
    *reterr_text = pr_buf_steal(&b, NULL);
    return PR_EIO;
}

static struct MHD_Daemon *start_daemon(struct pr_http *h, bool tls)
{
    /* select() fails from descriptor 1024 on, and with epoll the library spins on a stalled TLS handshake. */
    unsigned flags = MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC | MHD_USE_ERROR_LOG;
    unsigned limit = h->o.connections_max + h->o.tenant_connections;
    struct MHD_OptionItem more[5] = {{MHD_OPTION_END, 0, NULL}};
    size_t n = 0;
    if (accepts_itself(&h->o)) {
        flags |= MHD_USE_NO_LISTEN_SOCKET;
        limit *= 2; /* ours holds; the library still counts a connection when it reports its end */
    } else {
        more[n++] = (struct MHD_OptionItem){MHD_OPTION_LISTEN_SOCKET, h->listen_fd, NULL};
    }
    if (h->o.thread_per_connection) {
        flags |= MHD_USE_THREAD_PER_CONNECTION;
        more[n++] = (struct MHD_OptionItem){MHD_OPTION_THREAD_STACK_SIZE, STACK_BYTES, NULL};
    } else {
        flags |= MHD_ALLOW_SUSPEND_RESUME;
        more[n++] = (struct MHD_OptionItem){MHD_OPTION_THREAD_POOL_SIZE,
                                            (intptr_t)PR_MAX(h->o.threads, (unsigned)THREADS_MIN), NULL};
    }
    if (tls) {
        flags |= MHD_USE_TLS;
        pr_http_certificate_options(h->o.certificate, &more[n]);
    }
    /* Only the main thread handles signals, so the new threads start with all of them blocked. */
    sigset_t all, old;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    /* clang-format off */
    struct MHD_Daemon *d = MHD_start_daemon(
        flags, 0, NULL, NULL, pr_http_on_request, h,
        MHD_OPTION_EXTERNAL_LOGGER, pr_http_errors_of_library, h->errors,
        MHD_OPTION_ARRAY, more,
        MHD_OPTION_CONNECTION_LIMIT, limit,
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)HTTP_LIBRARY_TIMEOUT_S,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)MEMORY_PER_CONNECTION,
        MHD_OPTION_URI_LOG_CALLBACK, pr_http_on_uri, h,
        MHD_OPTION_UNESCAPE_CALLBACK, pr_http_on_unescape, h,
        MHD_OPTION_NOTIFY_COMPLETED, pr_http_on_completed, h,
        MHD_OPTION_NOTIFY_CONNECTION, on_connection, h,
        MHD_OPTION_END);
    /* clang-format on */
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return d;
}

static struct pr_http *new_server(const struct pr_http_options *o, int fd)
{
    struct pr_http *h = pr_new(struct pr_http);
    h->o = *o;
    h->o.body_max = o->body_max > 0 ? o->body_max : BODY_MAX;
    h->o.connections_max = o->connections_max > 0 ? o->connections_max : CONNECTIONS_MAX;
    h->listen_fd = fd;
    h->port = pr_http_listen_port(fd);
    h->unix_path = o->unix_path == NULL ? NULL : pr_strdup(o->unix_path);
    h->errors = pr_http_errors_new(o->log, o->name);
    h->workers = o->workers == 0 ? NULL : pr_http_workers_new(o->workers, NULL);
    h->tenant_workers = o->tenant_budget == NULL ? NULL : pr_http_workers_new(o->workers, o->tenant_budget);
    pr_share_init(&h->tenant_memory, o->log,
                  (struct pr_share_rule){"API memory", TENANT_MEMORY, TENANT_MEMORY_FLOOR, 0});
    h->streams = pr_http_streams_new(h->tenant_workers);
    h->clients = pr_http_clients_new(&(struct http_clients_options){
        .listen_fd = fd,
        .limit = h->o.connections_max,
        .limit_of_address =
            o->unix_path == NULL && o->enter == NULL ? (CONNECTIONS_MAX + o->tenant_connections) / 2 : 0,
        .limit_of_tenants = o->tenant_connections,
        .accept = accepts_itself(o) ? accept_connection : NULL,
        .heard = pr_http_certificate_is_psk(o->certificate) ? choose_daemon : NULL,
        .data = h,
        .errors = h->errors,
        .log = o->log,
    });
    return h;
}

static void stop_server(struct pr_http *h)
{
    pr_http_streams_stop(h->streams);
    pr_http_workers_stop(h->workers);
    pr_http_workers_stop(h->tenant_workers);
    pr_http_clients_stop(h->clients);
    if (accepts_itself(&h->o)) /* otherwise it belongs to the library */
        (void)close(h->listen_fd);
    if (h->daemon != NULL)
        MHD_stop_daemon(h->daemon);
    if (h->psk_daemon != NULL)
        MHD_stop_daemon(h->psk_daemon);
    pr_http_clients_free(h->clients);
    pr_http_workers_free(h->workers);
    pr_http_workers_free(h->tenant_workers);
    pr_share_fini(&h->tenant_memory);
    pr_http_streams_free(h->streams);
    pr_http_errors_free(h->errors);
    if (h->unix_path != NULL)
        (void)pr_unlink(h->unix_path);
    pr_free(h->unix_path);
    pr_free(h);
}

static int start_server(const struct pr_http_options *o, const struct pr_http_route *routes, size_t n, void *data,
                        struct pr_http **ret, char **reterr_text)
{
    int fd = -1;
    const char *why = "";
    if (o->certificate != NULL && MHD_is_feature_supported(MHD_FEATURE_TLS) != MHD_YES)
        return http_fail(o, "this libmicrohttpd has no TLS: put a proxy in front", reterr_text);
    int rc = o->unix_path != NULL ? pr_http_listen_unix(o->unix_path, &fd, &why)
                                  : pr_http_listen_tcp(o->host, o->port, &fd, &why);
    if (rc != 0)
        return http_fail(o, why, reterr_text);
    struct pr_http *h = new_server(o, fd);
    h->routes = routes;
    h->n_routes = n;
    h->data = data;
    bool both = pr_http_certificate_is_psk(o->certificate);
    h->daemon = start_daemon(h, o->certificate != NULL && !both);
    h->psk_daemon = both ? start_daemon(h, true) : NULL;
    if (h->daemon == NULL || (both && h->psk_daemon == NULL) || !pr_http_clients_start(h->clients)) {
        stop_server(h);
        return http_fail(o, "the HTTP library failed to start", reterr_text);
    }
    *ret = h;
    return 0;
}

int pr_http_start(const struct pr_http_options *o, const struct pr_http_route *routes, size_t n, void *data,
                  struct pr_http **ret, char **reterr_text)
{
    pr_assert(o->certificate == NULL || o->socket == NULL);
    PR_TRY(start_server(o, routes, n, data, ret, reterr_text));
    if (o->unix_path == NULL && o->socket != NULL) {
        struct pr_http_options beside = *o;
        char *text = NULL;
        beside.unix_path = o->socket;
        (void)start_server(&beside, routes, n, data, &(*ret)->beside, &text);
        pr_free(text);
    }
    return 0;
}

uint16_t pr_http_port(const struct pr_http *h) { return h->port; }

void pr_http_stop(struct pr_http *h)
{
    if (h == NULL)
        return;
    if (h->beside != NULL)
        stop_server(h->beside);
    stop_server(h);
}
