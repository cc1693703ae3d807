/* HTTP between our own programs, in place of libmicrohttpd and its sockets. Each request gets a thread of the server,
 * which passes it to common/http as the library would. All clients count as those of a unix socket. */
#include "common/http/route.h"
#include "common/http/server.h"
#include "common/http/streams.h"
#include "common/net/client/call.h"
#include "system.h"

enum { FIELDS_MAX = 32, RETRANSMIT_MS = 200 };

struct listener {
    struct pr_http http; /* first */
    struct proc *proc;
    uint64_t life;
    unsigned requests;
};

struct MHD_Response {
    struct http_answer answer;
};

struct MHD_Connection {
    struct pr_list link;
    struct listener *to;
    struct thread *client; /* NULL: it no longer waits */
    const char *method, *target;
    struct pr_slice body;
    struct field {
        enum MHD_ValueKind kind;
        const char *name, *value;
    } fields[FIELDS_MAX];
    size_t n_fields;
    struct http_answer answer; /* status 0: none yet */
    bool ended;
};

static struct pr_map listeners;
static struct pr_list connections = {&connections, &connections};

static struct pr_slice address_of(const char *path, uint16_t port)
{
    return pr_slice_str(path != NULL ? path : format("%u", port));
}

int pr_http_start(const struct pr_http_options *o, const struct pr_http_route *routes, size_t n, void *data,
                  struct pr_http **ret, char **reterr_text)
{
    struct listener *l = pr_new(struct listener);
    l->http = (struct pr_http){.o = *o, .routes = routes, .n_routes = n, .data = data};
    l->http.o.body_max = 1 << 20;
    l->proc = the_world()->running;
    l->life = l->proc->life;
    keep_reachable(l);
    if (l->proc->id != PROC_CLONE)
        (void)pr_map_put_str(&listeners, address_of(o->unix_path, o->port), l);
    *ret = &l->http;
    return 0;
}

void pr_http_stop(struct pr_http *h)
{
    struct listener *l = (struct listener *)h;
    if (l == NULL)
        return;
    l->life = 0;
    while (l->requests > 0)
        pass_ms(10);
}

/* --- a request --- */

static void end_connection(struct MHD_Connection *c)
{
    c->ended = true;
    c->to->requests--;
    pr_list_remove(&c->link);
    if (c->client != NULL)
        thread_wake(c->client);
}

void http_forget(struct proc *p)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &connections)
        if (pr_list_entry(it, struct MHD_Connection, link)->to->proc == p)
            end_connection(pr_list_entry(it, struct MHD_Connection, link));
}

static void *serve(void *data)
{
    struct MHD_Connection *c = data;
    struct pr_http *h = &c->to->http;
    void *request = pr_http_on_uri(h, c->target, c);
    size_t pieces[] = {0, c->body.len, 0};
    for (size_t i = 0; i < PR_ARRAY_LEN(pieces) && c->answer.status == 0; i++)
        (void)pr_http_on_request(h, c, c->target, c->method, "HTTP/1.1", c->body.ptr, &pieces[i], &request);
    pr_http_on_completed(h, c, &request, MHD_REQUEST_TERMINATED_COMPLETED_OK);
    end_connection(c);
    return NULL;
}

static void add_fields(struct MHD_Connection *c, enum MHD_ValueKind kind, struct pr_slice list)
{
    const bool header = kind == MHD_HEADER_KIND;
    while (list.len > 0) {
        struct pr_slice value,
            name = pr_slice_cut(pr_slice_cut(list, header ? '\n' : '&', &list), header ? ':' : '=', &value);
        char *copy =
            pr_arena_cstr(&the_world()->texts, pr_slice_trim(pr_slice_head(value, pr_slice_find(value, '\r'))));
        if (!header)
            (void)pr_http_unescape_in_place(copy);
        pr_assert(c->n_fields < FIELDS_MAX);
        c->fields[c->n_fields++] = (struct field){kind, pr_arena_cstr(&the_world()->texts, name), copy};
    }
}

static struct MHD_Connection *begin_connection(struct world *w, struct listener *to, const struct pr_http_call *call)
{
    struct MHD_Connection *c = pr_new(struct MHD_Connection);
    struct pr_slice query;
    *c = (struct MHD_Connection){.to = to,
                                 .client = thread_self(),
                                 .method = pr_arena_cstr(&w->texts, call->method),
                                 .target = pr_arena_cstr(&w->texts, call->target),
                                 .body = pr_arena_dup(&w->texts, call->body)};
    (void)pr_slice_cut(call->target, '?', &query);
    add_fields(c, MHD_GET_ARGUMENT_KIND, query);
    add_fields(c, MHD_HEADER_KIND, call->headers);
    keep_reachable(c); /* either end may die first */
    pr_list_push_back(&connections, &c->link);
    to->requests++;
    (void)thread_start(to->proc, serve, c);
    return c;
}

static bool travel(struct world *w, const struct proc *other, uint64_t until_us)
{
    pass_us(between(w, 100, chance(w, w->loss_ppm) ? SECOND_US : 2000));
    while (is_cut(w, w->running, other) && w->us < until_us)
        pass_ms(RETRANSMIT_MS);
    return w->us < until_us;
}

int pr_http_call(const struct pr_http_call *call, struct http_answer *ret, const char **reterr_text)
{
    struct world *w = the_world();
    struct listener *to = pr_map_get_str(&listeners, address_of(call->to.path, call->to.port));
    const uint64_t until_us = proc_when(w->running, call->deadline_ms);
    *reterr_text = "no answer";
    if (to != NULL &&
        !travel(w, to->proc, call->connect_ms == 0 ? until_us : PR_MIN(until_us, w->us + call->connect_ms * 1000)))
        return PR_ETIMEOUT;
    if (to == NULL || to->life != to->proc->life)
        return PR_EUNAVAIL;
    struct MHD_Connection *c = begin_connection(w, to, call);
    while (!c->ended && thread_wait(until_us))
        continue;
    c->client = NULL;
    if (!c->ended || !travel(w, to->proc, until_us))
        return PR_ETIMEOUT;
    if (c->answer.status == 0)
        return PR_ECLOSED;
    if (call->body_max != 0 && c->answer.body.len > call->body_max) {
        pr_buf_fini(&c->answer.body);
        return PR_ETOOBIG;
    }
    *ret = c->answer;
    c->answer.body = (struct pr_buf){0};
    return 0;
}

/* --- what common/http asks of the library --- */

const char *MHD_lookup_connection_value(struct MHD_Connection *c, enum MHD_ValueKind kind, const char *key)
{
    for (const struct field *f = c->fields; f < c->fields + c->n_fields; f++)
        if (f->kind == kind && pr_slice_ieq_str(pr_slice_str(f->name), key))
            return f->value;
    return NULL;
}

enum MHD_Result MHD_lookup_connection_value_n(struct MHD_Connection *c, enum MHD_ValueKind kind, const char *key,
                                              size_t key_size, const char **ret, size_t *ret_size)
{
    *ret = MHD_lookup_connection_value(c, kind, key);
    return *ret != NULL ? MHD_YES : MHD_NO;
}

int MHD_get_connection_values(struct MHD_Connection *c, enum MHD_ValueKind kind, MHD_KeyValueIterator each, void *data)
{
    for (const struct field *f = c->fields; f < c->fields + c->n_fields; f++)
        if (f->kind == kind)
            (void)each(data, kind, f->name, f->value);
    return 0;
}

const union MHD_ConnectionInfo *MHD_get_connection_info(struct MHD_Connection *c, enum MHD_ConnectionInfoType type, ...)
{
    static const union MHD_ConnectionInfo socket = {.connect_fd = -1};
    return type == MHD_CONNECTION_INFO_CONNECTION_FD ? &socket : NULL;
}

WRAP(int, getpeername, int fd, struct sockaddr *ret, socklen_t *n)
{
    ret->sa_family = AF_UNIX;
    return 0;
}

struct MHD_Response *MHD_create_response_from_buffer(size_t n, void *bytes, enum MHD_ResponseMemoryMode mode)
{
    struct MHD_Response *r = pr_new(struct MHD_Response);
    r->answer.body = (struct pr_buf){bytes, n, n};
    return r;
}

/* The client hangs up after the first piece. */
struct MHD_Response *pr_http_stream_response(struct http_streams *all, struct MHD_Connection *c,
                                             const struct pr_http_stream *s, struct pr_slice scope)
{
    struct MHD_Response *r = pr_new(struct MHD_Response);
    (void)s->next(s->data, &r->answer.body);
    s->free(s->data);
    return r;
}

enum MHD_Result MHD_add_response_header(struct MHD_Response *r, const char *name, const char *value)
{
    pr_http_answer_field(pr_slice_str(name), pr_slice_str(value), &r->answer);
    return MHD_YES;
}

enum MHD_Result MHD_queue_response(struct MHD_Connection *c, unsigned status, struct MHD_Response *r)
{
    c->answer = r->answer;
    c->answer.status = status;
    r->answer.body = (struct pr_buf){0};
    return MHD_YES;
}

void MHD_destroy_response(struct MHD_Response *r)
{
    pr_buf_fini(&r->answer.body);
    pr_free(r);
}

struct http_client *pr_http_client_of(struct MHD_Connection *c) { return NULL; }
bool pr_http_client_assign(struct http_client *c, struct pr_slice tenant) { return true; }
bool pr_http_client_set(struct http_client *c, enum http_client_state state, bool progress) { return true; }
bool pr_http_client_gives_way(struct http_client *c) { return false; }
