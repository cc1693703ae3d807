/* http.c - the way of a request through libmicrohttpd:
 *   1. the URI callback creates the request object and keeps the path as it was written: routes are matched against
 *      that, so that a %2F inside a segment does not separate segments;
 *   2. the first call of the access handler refuses bodies that are announced as too large; the following calls collect the body;
 *   3. the last call finds the route, runs the handler, and passes the response to the library; with workers, the
 *      handler runs there while the connection is suspended, and the library calls again when it has ended;
 *   4. the completion callback frees the request, whatever happened to it. */
#include "common/http/http.h"

#include <arpa/inet.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/http/hangup.h"
#include "common/http/route.h"
#include "common/http/server.h"
#include "common/sys/clock.h"
#include "common/http/streams.h"
#include "common/http/workers.h"
#include "common/net/problems.h"
#include "common/sys/ip_text.h"
#include "common/sys/thread.h"

enum { PROGRESS_BYTES = 4096 }; /* a body that only trickles counts as idle */
enum { TRUSTED_BYTES = 256 * 1024 };
/* Estimates of the processor time that other threads spend on a request, and on each pr_http_away. */
enum { REQUEST_US = 300, AWAY_US = 500 };

struct pr_http_request {
    struct http_job job;
    struct pr_http *http;
    struct http_workers *workers; /* or NULL */
    struct pr_http_caller caller;
    const struct pr_http_route *route;
    struct pr_http_response out; /* set by a worker until it is sent */
    struct pr_http_response refusal; /* sent instead, if it has a status */
    const char *list_name;           /* see pr_http_add_items */
    struct pr_buf list;
    struct MHD_Connection *connection;
    struct pr_slice method;
    struct pr_buf target, raw_path, path, tail, body, scope;
    const char *query_key, *query_value; /* see pr_http_override_query */
    struct pr_http_reader reader;
    uint64_t announced; /* Content-Length, or 0 */
    size_t seen; /* octets of the body received so far */
    size_t held; /* octets reserved by take_memory */
    size_t shared; /* octets of tenant_memory */
    uint64_t charged_us;
    uint64_t id; /* 0 until it is asked for */
    unsigned away; /* see pr_http_away */
    bool paced; /* it runs on tenant_workers */
    bool started, stranger, too_large, no_memory, answered;
};

struct pr_slice pr_http_method(const struct pr_http_request *r)
{
    return r->method;
}

struct http_workers *pr_http_workers_of(const struct pr_http_request *r) { return r->workers; }

uint64_t pr_http_charged_us(const struct pr_http_request *r) { return r->charged_us; }

uint64_t pr_http_request_id(const struct pr_http_request *r)
{
    if (r->id == 0)
        ((struct pr_http_request *)(uintptr_t)r)->id = pr_random_seed();
    return r->id;
}

struct pr_slice pr_http_path(const struct pr_http_request *r)
{
    return pr_buf_slice(&r->path);
}

struct pr_slice pr_http_tail(const struct pr_http_request *r)
{
    return pr_buf_slice(&r->tail);
}

struct pr_slice pr_http_target(const struct pr_http_request *r)
{
    return pr_buf_slice(&r->target);
}

void pr_http_away(const struct pr_http_request *r, bool away)
{
    struct pr_http_request *ours = (struct pr_http_request *)(uintptr_t)r;
    ours->charged_us += away ? AWAY_US : 0;
    if ((away ? ours->away++ : --ours->away) == 0 && r->workers != NULL)
        pr_http_workers_away(r->workers, away);
}

void pr_http_charge(const struct pr_http_request *r, uint64_t cost_us) { ((struct pr_http_request *)(uintptr_t)r)->charged_us += cost_us; }

void pr_http_name_tenant(const struct pr_http_request *r, struct pr_slice tenant) { (void)pr_http_client_assign(pr_http_client_of(r->connection), tenant); }

void pr_http_relay_refusal(const struct pr_http_request *r, struct pr_slice body, unsigned retry_after_s)
{
    struct pr_http_response *ours = &((struct pr_http_request *)(uintptr_t)r)->refusal;
    ours->status = 429;
    ours->retry_after_s = retry_after_s;
    pr_buf_clear(&ours->body);
    pr_buf_add(&ours->body, body);
}

static bool has_item(struct pr_slice list, struct pr_slice item)
{
    while (list.len > 0)
        if (pr_slice_eq(pr_slice_trim(pr_slice_cut(list, ',', &list)), item))
            return true;
    return false;
}

void pr_http_add_items(const struct pr_http_request *r, const char *name, struct pr_slice items)
{
    enum { LIST_BYTES = 700 }; /* proxies refuse long headers */
    struct pr_http_request *ours = (struct pr_http_request *)(uintptr_t)r;
    while (items.len > 0) {
        struct pr_slice item = pr_slice_trim(pr_slice_cut(items, ',', &items));
        item = r->list.len > LIST_BYTES ? PR_SLICE_LIT("others") : item;
        if (has_item(pr_buf_slice(&r->list), item))
            continue;
        pr_buf_str(&ours->list, r->list.len > 0 ? ", " : "");
        for (size_t i = 0; i < item.len; i++)
            pr_buf_char(&ours->list, pr_is_ctl(item.ptr[i]) ? '?' : item.ptr[i]);
        (void)pr_buf_cstr(&ours->list);
        ours->list_name = name;
    }
}

void pr_http_redirect(const struct pr_http_request *r, struct pr_slice url, struct pr_http_response *out)
{
    struct pr_http_request *ours = (struct pr_http_request *)(uintptr_t)r;
    pr_buf_clear(&ours->list);
    pr_buf_add(&ours->list, url);
    (void)pr_buf_cstr(&ours->list);
    ours->list_name = MHD_HTTP_HEADER_LOCATION;
    out->status = MHD_HTTP_FOUND;
    out->content_type = "text/plain";
}

struct pr_slice pr_http_body(const struct pr_http_request *r)
{
    return pr_buf_slice(&r->body);
}

void pr_http_set_scope(const struct pr_http_request *r, struct pr_slice scope)
{
    struct pr_buf *ours = &((struct pr_http_request *)(uintptr_t)r)->scope;
    pr_buf_clear(ours);
    pr_buf_add(ours, scope);
    (void)pr_buf_cstr(ours);
}

struct pr_slice pr_http_scope(const struct pr_http_request *r)
{
    return r->scope.len == 0 ? PR_SLICE_LIT("") : pr_buf_slice(&r->scope);
}

void *pr_http_reader_data(const struct pr_http_request *r) { return r->reader.data; }

void pr_http_override_query(const struct pr_http_request *r, const char *key, const char *value)
{
    struct pr_http_request *ours = (struct pr_http_request *)(uintptr_t)r;
    ours->query_key = key;
    ours->query_value = value;
}

const char *pr_http_query(const struct pr_http_request *r, const char *key)
{
    const char *value = NULL;
    size_t size;
    if (r->query_key != NULL && strcmp(key, r->query_key) == 0)
        return r->query_value;
    if (MHD_lookup_connection_value_n(r->connection, MHD_GET_ARGUMENT_KIND, key, strlen(key), &value, &size) != MHD_YES)
        return NULL;
    return value == NULL ? "" : value; /* `?key` without a value */
}

struct params {
    pr_http_param_fn each;
    void *data;
};

static enum MHD_Result on_param(void *data, enum MHD_ValueKind kind, const char *name, const char *value)
{
    const struct params *p = data;
    (void)kind;
    p->each(p->data, name, value == NULL ? "" : value);
    return MHD_YES;
}

void pr_http_params(const struct pr_http_request *r, pr_http_param_fn each, void *data)
{
    struct params p = {each, data};
    (void)MHD_get_connection_values(r->connection, MHD_GET_ARGUMENT_KIND, on_param, &p);
}

const char *pr_http_header(const struct pr_http_request *r, const char *name)
{
    return MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, name);
}

/* Empty for a unix socket. A socket at [::] reports IPv4 clients as v4-mapped addresses; they are written as plain IPv4. */
static void address_text(const struct sockaddr *a, char ret[PR_HTTP_CLIENT_LEN])
{
    ret[0] = '\0';
    if (a->sa_family == AF_INET)
        (void)inet_ntop(AF_INET, &((const struct sockaddr_in *)(const void *)a)->sin_addr, ret, PR_HTTP_CLIENT_LEN);
    else if (a->sa_family == AF_INET6)
        (void)pr_ip_text(&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, ret);
}

void pr_http_client(const struct pr_http_request *r, char ret[PR_HTTP_CLIENT_LEN])
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    ret[0] = '\0';
    if (info != NULL && info->client_addr != NULL)
        address_text(info->client_addr, ret);
}

static bool is_loopback(const struct sockaddr *a)
{
    if (a->sa_family == AF_INET)
        return ntohl(((const struct sockaddr_in *)(const void *)a)->sin_addr.s_addr) >> 24 == 127;
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)(const void *)a)->sin6_addr;
    return IN6_IS_ADDR_LOOPBACK(v6) || (IN6_IS_ADDR_V4MAPPED(v6) && v6->s6_addr[12] == 127);
}

enum pr_http_peer pr_http_peer(const struct pr_http_request *r, struct pr_buf *out)
{
    const union MHD_ConnectionInfo *fd = MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    struct sockaddr_storage a = {0};
    struct ucred who;
    char text[PR_HTTP_CLIENT_LEN];
    socklen_t n = sizeof a, n_who = sizeof who;
    if (r->http->o.for_roles) {
        pr_buf_str(out, "ingress");
        return PR_HTTP_PEER_ROLE;
    }
    if (fd == NULL || getpeername(fd->connect_fd, (struct sockaddr *)&a, &n) != 0)
        return PR_HTTP_PEER_REMOTE; /* the connection is closed already */
    if (a.ss_family == AF_UNIX) {
        if (getsockopt(fd->connect_fd, SOL_SOCKET, SO_PEERCRED, &who, &n_who) == 0)
            pr_buf_printf(out, "uid %u", (unsigned)who.uid);
        return PR_HTTP_PEER_UNIX;
    }
    address_text((const struct sockaddr *)&a, text);
    pr_buf_str(out, text);
    return is_loopback((const struct sockaddr *)&a) ? PR_HTTP_PEER_LOOPBACK : PR_HTTP_PEER_REMOTE;
}

bool pr_http_has_hung_up(const struct pr_http_request *r)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    return info == NULL || poll(&(struct pollfd){.fd = info->connect_fd, .events = POLLRDHUP}, 1, 0) > 0;
}

/* --- responses --- */

/* Adds Retry-After. */
static enum MHD_Result add_retry_after(struct MHD_Response *m, unsigned seconds)
{
    char text[12];
    if (seconds == 0)
        return MHD_YES;
    (void)snprintf(text, sizeof text, "%u", seconds);
    return MHD_add_response_header(m, MHD_HTTP_HEADER_RETRY_AFTER, text);
}

static struct MHD_Response *make_response(struct pr_http_response *out)
{
    size_t n;
    char *body = pr_buf_steal(&out->body, &n);
    struct MHD_Response *m = MHD_create_response_from_buffer(n, body, MHD_RESPMEM_MUST_FREE);
    if (m == NULL)
        pr_free(body);
    return m;
}

static enum MHD_Result send_response(struct MHD_Connection *connection, struct pr_http_response *out, const char *allow,
                                     struct MHD_Response *m)
{
    if (m == NULL)
        return MHD_NO;
    enum MHD_Result ok = MHD_add_response_header(m, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
    if (ok == MHD_YES)
        ok = MHD_add_response_header(m, "X-Content-Type-Options", "nosniff");
    if (ok == MHD_YES)
        ok = MHD_add_response_header(m, MHD_HTTP_HEADER_CONTENT_TYPE,
                                     out->content_type == NULL ? "application/json" : out->content_type);
    if (ok == MHD_YES)
        ok = add_retry_after(m, out->retry_after_s);
    if (ok == MHD_YES && allow != NULL)
        ok = MHD_add_response_header(m, MHD_HTTP_HEADER_ALLOW, allow);
    for (const struct pr_http_header_line *l = out->headers; ok == MHD_YES && l != NULL && l->name != NULL; l++)
        ok = MHD_add_response_header(m, l->name, l->value);
    if (ok == MHD_YES && out->mark != NULL)
        ok = MHD_add_response_header(m, out->mark, out->mark_value);
    if (ok == MHD_YES && pr_http_client_gives_way(pr_http_client_of(connection)))
        ok = MHD_add_response_header(m, MHD_HTTP_HEADER_CONNECTION, "close");
    if (ok == MHD_YES)
        ok = MHD_queue_response(connection, out->status == 0 ? 200 : out->status, m);
    MHD_destroy_response(m);
    return ok;
}

static enum MHD_Result respond(const struct pr_http_request *r, struct pr_http_response *out, const char *allow)
{
    if (out->status >= 400 && r->http->o.shape_error != NULL)
        r->http->o.shape_error(r, out);
    struct MHD_Response *m = make_response(out);
    if (m != NULL && r->list.len > 0)
        (void)MHD_add_response_header(m, r->list_name, r->list.ptr);
    return send_response(r->connection, out, allow, m);
}

static enum MHD_Result respond_stream(const struct pr_http *h, const struct pr_http_request *r, struct pr_http_response *out)
{
    struct MHD_Connection *connection = r->connection;
    struct MHD_Response *m = pr_http_stream_response(h->streams, connection, &out->stream, pr_http_scope(r));
    pr_buf_fini(&out->body);
    if (m != NULL)
        return send_response(connection, out, NULL, m);
    pr_http_error(out, 503, "too_many_streams", "too many streams are open already");
    return respond(r, out, NULL);
}

static enum MHD_Result refuse_unrouted(const struct pr_http *h, struct pr_http_request *r)
{
    struct pr_http_response out = {0};
    struct pr_buf methods;
    pr_buf_init(&methods);
    pr_http_route_methods(h->routes, h->n_routes, pr_buf_slice(&r->raw_path), &methods);
    bool known = methods.len > 0;
    if (known)
        pr_http_error(&out, 405, "method_not_allowed", "this path accepts only %s", pr_buf_cstr(&methods));
    else
        pr_http_error(&out, 404, "not_found", "no such path");
    enum MHD_Result ok = respond(r, &out, known ? pr_buf_cstr(&methods) : NULL);
    pr_buf_fini(&methods);
    return ok;
}

static enum MHD_Result refuse_body(const struct pr_http *h, const struct pr_http_request *r)
{
    struct pr_http_response out = {0};
    pr_http_error(&out, 413, "too_large", "the body may have at most %zu bytes%s", h->o.body_max, h->o.body_hint == NULL ? "" : h->o.body_hint);
    return respond(r, &out, NULL);
}

static enum MHD_Result refuse_memory(const struct pr_http_request *r)
{
    struct pr_http_response out = {.retry_after_s = 2};
    pr_http_error(&out, 503, "memory", "no memory for this request now");
    return respond(r, &out, NULL);
}

static void refuse_over_share(struct pr_http_request *r, const char *resource)
{
    pr_http_over_share(&r->refusal, resource);
    pr_problem_over_share(r->http->o.log, r->job.tenant, resource);
}

static void run_handler(struct pr_http_request *r)
{
    const struct pr_http *h = r->http;
    r->out = (struct pr_http_response){.status = 200};
    unsigned ticket = h->o.begin == NULL ? 0 : h->o.begin(h->data);
    if (r->job.late) {
        pr_http_error(&r->out, 503, "stopping", "this process is stopping");
    } else if (h->o.guard == NULL || h->o.guard(h->data, r, r->route, &r->out)) {
        r->route->handler(h->data, r, &r->out);
        if (h->o.finish != NULL)
            h->o.finish(h->data, r, r->route, &r->out);
    }
    if (h->o.end != NULL)
        h->o.end(h->data, ticket);
}

static void answer(struct http_job *job)
{
    struct pr_http_request *r = pr_container_of(job, struct pr_http_request, job);
    run_handler(r);
    r->answered = true;
}

/* With 0 bytes it only asks whether the tenant has too much already. */
static bool take_share(struct pr_http_request *r, size_t bytes)
{
    struct pr_share *memory = &r->http->tenant_memory;
    bool admitted = pr_share_take(memory, r->job.tenant, bytes);
    if (admitted)
        r->shared += bytes;
    else
        pr_http_over_share(&r->refusal, memory->rule.resource);
    return admitted;
}

/* The size of an answer is known only afterwards, so those that the tenant has not read yet count against the next. */
static void answer_tenant(struct http_job *job)
{
    struct pr_http_request *r = pr_container_of(job, struct pr_http_request, job);
    uint64_t began_us = pr_thread_time_us(), waited_us = pr_thread_waited_us();
    if (job->refused && r->refusal.status == 0 && !r->answered)
        refuse_over_share(r, "API processor time");
    if (!job->refused && r->route != NULL && (r->body.len > 0 || take_share(r, 0))) {
        run_handler(r);
        pr_share_charge(&r->http->tenant_memory, job->tenant, r->out.body.len);
        r->shared += r->out.body.len;
    }
    uint64_t elsewhere_us = job->refused ? 0 : REQUEST_US + r->charged_us;
    uint64_t since_us = waited_us == 0 ? 0 : pr_thread_waited_us(); /* so tenants give way on a busy machine */
    since_us -= PR_MIN(since_us, waited_us);
    pr_http_workers_spend(r->workers, job->tenant, pr_thread_time_us() - began_us + since_us + elsewhere_us);
    r->answered = true;
}

/* True: a worker has the request, and the library will call again. */
static bool dispatch(const struct pr_http *h, struct pr_http_request *r)
{
    struct pr_slice tail;
    r->route = pr_http_route_find(h->routes, h->n_routes, pr_buf_slice(&r->raw_path), r->method, &tail);
    if (r->route != NULL) {
        pr_http_unescape(pr_buf_slice(&r->raw_path), &r->path);
        pr_http_unescape(tail, &r->tail);
    } else if (!r->paced) {
        return false;
    }
    r->job.run = r->paced ? answer_tenant : answer;
    r->job.body_bytes = r->body.len;
    r->job.refused = r->refusal.status != 0;
    bool waits = r->paced || (r->workers != NULL && (h->o.waits == NULL || h->o.waits(r->route)));
    if (waits && pr_http_workers_take(r->workers, &r->job))
        return true;
    r->job.late = waits;
    r->job.run(&r->job);
    return false;
}

/* Returns as dispatch does. */
static bool delay_refusal(struct pr_http_request *r)
{
    if (!r->paced || r->job.refused || (r->refusal.status == 0 && r->out.status != 429))
        return false;
    r->job.refused = true;
    return pr_http_workers_take(r->workers, &r->job);
}

static enum MHD_Result serve(const struct pr_http *h, struct pr_http_request *r)
{
    if ((!r->answered && dispatch(h, r)) || delay_refusal(r))
        return MHD_YES;
    if (r->refusal.status != 0)
        return respond(r, &r->refusal, NULL);
    if (r->route == NULL)
        return refuse_unrouted(h, r);
    struct pr_http_response out = r->out;
    r->out = (struct pr_http_response){.status = 0};
    return out.stream.next != NULL ? respond_stream(h, r, &out) : respond(r, &out, NULL);
}

/* --- callbacks of the library --- */

/* Decodes keys and values of the query. */
size_t pr_http_on_unescape(void *cls, struct MHD_Connection *connection, char *text)
{
    (void)cls;
    (void)connection;
    return pr_http_unescape_in_place(text);
}

void *pr_http_on_uri(void *cls, const char *uri, struct MHD_Connection *connection)
{
    struct pr_http_request *r = pr_new(struct pr_http_request);
    struct pr_slice rest;
    r->http = cls;
    r->connection = connection;
    (void)pr_http_client_set(pr_http_client_of(connection), HTTP_CLIENT_IDLE, true);
    pr_buf_str(&r->target, uri);
    pr_buf_add(&r->raw_path, pr_slice_cut(pr_slice_str(uri), '?', &rest));
    return r;
}

static bool announces_too_much(const struct pr_http *h, struct pr_http_request *r)
{
    const char *length = pr_http_header(r, MHD_HTTP_HEADER_CONTENT_LENGTH);
    return length != NULL && pr_parse_u64(pr_slice_str(length), h->o.body_max, &r->announced) != 0;
}

/* A client gets room for all that it has announced only when it has sent a part of it. */
static void keep_piece(struct pr_http_request *r, const char *bytes, size_t n)
{
    size_t len = r->body.len + n, room = len < TRUSTED_BYTES ? PR_MIN(r->announced, (uint64_t)TRUSTED_BYTES) : r->announced;
    if (len > r->body.cap && room > len)
        (void)pr_buf_reserve(&r->body, room - r->body.len);
    pr_buf_append(&r->body, bytes, n);
}

/* Keeps a piece of the body. A piece that cannot be kept is read and dropped, so that the client can still receive the
 * error. False: the body is more than twice too long, so end the connection. */
static bool take_piece(const struct pr_http *h, struct pr_http_request *r, const char *bytes, size_t n)
{
    if (r->reader.take != NULL) {
        /* The time that the reader takes is not the client's silence. */
        (void)MHD_set_connection_option(r->connection, MHD_CONNECTION_OPTION_TIMEOUT, 0U);
        bool more = r->reader.take(r->reader.data, pr_slice(bytes, n));
        (void)MHD_set_connection_option(r->connection, MHD_CONNECTION_OPTION_TIMEOUT, (unsigned)HTTP_LIBRARY_TIMEOUT_S);
        return more;
    }
    r->seen += n;
    r->too_large = r->too_large || r->seen > h->o.body_max;
    if (r->stranger || r->refusal.status != 0 || (r->paced && !take_share(r, n)))
        return r->seen / 2 <= h->o.body_max;
    if (!r->too_large && !r->no_memory && h->o.take_memory != NULL) {
        r->no_memory = !h->o.take_memory(h->data, n);
        r->held += r->no_memory ? 0 : n;
    }
    if (!r->too_large && !r->no_memory)
        keep_piece(r, bytes, n);
    return r->seen / 2 <= h->o.body_max;
}

/* False: the tenant has too many connections, so this one is not kept waiting for the refusal. */
static bool identify(const struct pr_http *h, struct pr_http_request *r)
{
    h->o.identify(h->data, r, &r->caller);
    r->job.tenant = pr_buf_slice(&r->caller.tenant);
    r->job.hop = r->caller.hop;
    if (!pr_http_client_assign(pr_http_client_of(r->connection), r->job.tenant)) {
        refuse_over_share(r, "HTTP connections");
        r->answered = true;
        return false;
    }
    r->paced = r->job.tenant.len > 0 && h->tenant_workers != NULL;
    return true;
}

static enum MHD_Result take_header(const struct pr_http *h, struct pr_http_request *r, const char *method)
{
    r->started = true;
    r->method = pr_slice_str(method);
    r->job.connection = r->connection;
    if (h->o.identify != NULL && !identify(h, r))
        return MHD_YES;
    r->workers = r->paced ? h->tenant_workers : h->workers;
    if (h->o.read != NULL)
        h->o.read(h->data, r, &r->reader);
    r->stranger = h->o.admit != NULL && !h->o.admit(h->data, r);
    return r->reader.take == NULL && announces_too_much(h, r) ? refuse_body(h, r) : MHD_YES;
}

enum MHD_Result pr_http_on_request(void *cls, struct MHD_Connection *connection, const char *url, const char *method,
                                   const char *version, const char *upload, size_t *upload_size, void **request)
{
    (void)url;
    (void)version;
    struct pr_http *h = cls;
    struct pr_http_request *r = *request;
    struct http_client *client = pr_http_client_of(connection);
    if (!pr_http_client_set(client, HTTP_CLIENT_SERVED, false))
        return MHD_NO;
    if (r->started && *upload_size == 0)
        return r->too_large && !r->answered ? refuse_body(h, r) : r->no_memory ? refuse_memory(r) : serve(h, r);
    bool progress = !r->started || r->seen % PROGRESS_BYTES + *upload_size >= PROGRESS_BYTES;
    bool more = r->started ? take_piece(h, r, upload, *upload_size) : take_header(h, r, method) == MHD_YES;
    *upload_size = 0;
    (void)pr_http_client_set(client, (r->reader.take != NULL && !r->stranger) || r->paced ? HTTP_CLIENT_STREAMING : HTTP_CLIENT_IDLE, progress);
    return more ? MHD_YES : MHD_NO;
}

void pr_http_on_completed(void *cls, struct MHD_Connection *connection, void **request,
                          enum MHD_RequestTerminationCode code)
{
    const struct pr_http *h = cls;
    (void)code;
    (void)pr_http_client_set(pr_http_client_of(connection), HTTP_CLIENT_IDLE, true);
    struct pr_http_request *r = *request;
    if (r == NULL)
        return;
    if (r->reader.free != NULL)
        r->reader.free(r->reader.data);
    if (r->held > 0)
        h->o.give_memory(h->data, r->held);
    if (r->shared > 0)
        pr_share_return(&r->http->tenant_memory, r->job.tenant, r->shared);
    pr_buf_fini(&r->caller.tenant);
    pr_buf_fini(&r->refusal.body);
    pr_buf_fini(&r->list);
    pr_buf_fini(&r->target);
    pr_buf_fini(&r->raw_path);
    pr_buf_fini(&r->path);
    pr_buf_fini(&r->tail);
    pr_buf_fini(&r->scope);
    pr_buf_fini(&r->body);
    /* The answer was never sent. */
    pr_buf_fini(&r->out.body);
    if (r->out.stream.next != NULL)
        r->out.stream.free(r->out.stream.data);
    pr_free(r);
    *request = NULL;
}
