/* Dovecot's auth server: one connection per loop, made when the policy names a server, and again when it is lost.
 *
 *   DOWN --connect--> GREETING --versions exchanged, DONE--> UP --lost, or silent for too long--> DOWN
 *
 * While the connection is not UP, up to HELD_MAX requests wait for it. If the server cannot be reached they are
 * answered UNAVAILABLE, and so are requests under way when the connection is lost. */
#include <netinet/in.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/text.h"
#include "common/net/failures.h"
#include "common/net/host_lookup.h"
#include "common/sys/clock.h"
#include "common/net/stream.h"
#include "ingress/protocol/dovecot.h"
#include "ingress/shell/auth/auth_internal.h"

enum { HELD_MAX = 256, GREETING_MS = 5000, RETRY_MIN_MS = 200, RETRY_MAX_MS = 10000, QUEUED_MAX = 1 << 20 };

enum state { DOWN, GREETING, UP };

struct dovecot {
    struct auth *auth; /* NULL: closing */
    struct pr_hostport at;
    uint64_t timeout_ms, retry_ms;
    enum state state;
    struct pr_stream *stream;
    struct pr_host_lookup *lookup;
    unsigned failures; /* of attempts to connect; they take turns among the addresses of a name */
    struct pr_buf in;
    struct pr_buf seen, mechanisms, offered; /* mechanisms: of the greeting under way; of the last complete one; of
                                              * those the ones that the policy allows */
    bool version_ok, lost;
    uint32_t next_id;
    struct pr_map by_id;
    struct pr_list sent, held; /* requests that were sent, in the order of their last step; requests that wait to be sent */
    size_t n_held;
    pr_mono until; /* DOWN: when to connect again; GREETING: when to give up */
    const char *why;
    bool told_down;
    struct auth *owner; /* auth, also while closing */
};

/* ---- requests ---- */

static void put_off(struct dovecot *d, struct auth_request *r)
{
    pr_list_remove(&r->link);
    if (r->id != 0)
        (void)pr_map_del(&d->by_id, r->id);
    else
        d->n_held -= r->hello.len > 0;
    r->id = 0;
    pr_buf_wipe(&r->hello);
}

static void fail_all(struct dovecot *d)
{
    struct pr_list *lists[] = {&d->sent, &d->held};
    for (size_t i = 0; i < PR_ARRAY_LEN(lists); i++)
        for (struct pr_list *l; (l = pr_list_first(lists[i])) != NULL;) {
            struct auth_request *r = pr_list_entry(l, struct auth_request, link);
            put_off(d, r);
            ing_auth_ready(r, ING_AUTH_UNAVAILABLE);
        }
}

/* Forgets the ids of all requests. One that waits for its client is answered UNAVAILABLE when the client responds. */
static void forget_ids(struct dovecot *d)
{
    size_t it = 0;
    for (struct auth_request *r; (r = pr_map_next(&d->by_id, &it, NULL)) != NULL;)
        r->id = 0;
    pr_map_fini(&d->by_id);
    pr_map_init(&d->by_id, pr_random_seed());
}

static void go_down(struct dovecot *d, const char *why)
{
    if (d->lost)
        return;
    d->lost = true; /* until on_close */
    d->why = why;
    if (d->auth != NULL && !d->told_down)
        pr_warn(d->auth->log, "auth_server_down", PR_S("reason", why));
    if (d->auth != NULL)
        pr_server_failed(d->auth->log, "server in", "ingress.auth.dovecot", pr_slice_str(why));
    d->told_down = true;
    fail_all(d);
    forget_ids(d);
    d->failures += d->state == GREETING;
    d->state = DOWN;
    pr_host_lookup_cancel(d->lookup);
    d->lookup = NULL;
    if (d->stream != NULL)
        pr_stream_close(d->stream, 0);
}

/* hello holds the AUTH line from the tab after the id on. */
static void send_auth(struct dovecot *d, struct auth_request *r)
{
    struct pr_buf line = {NULL, 0, 0};
    r->id = d->next_id++;
    (void)pr_map_put(&d->by_id, r->id, r);
    (void)pr_buf_reserve(&line, r->hello.len + 32);
    pr_buf_printf(&line, "AUTH\t%u", r->id);
    pr_buf_add(&line, pr_buf_slice(&r->hello));
    pr_stream_write(d->stream, pr_buf_slice(&line));
    pr_buf_wipe(&line);
    pr_buf_wipe(&r->hello);
    pr_list_remove(&r->link);
    pr_list_push_back(&d->sent, &r->link);
}

static void dovecot_start(struct auth_request *r, const struct auth_client *c, struct pr_slice initial)
{
    struct dovecot *d = r->auth->dovecot;
    struct pr_buf line = {NULL, 0, 0};
    struct ing_dovecot_request q = {
        .id = 1, .mechanism = c->mechanism, .secured = c->secured, .local_address = c->local_address,
        .client_address = c->client_address, .local_port = c->local_port, .client_port = c->client_port, .initial = initial,
    };
    bool busy = d == NULL || (d->state != UP && d->n_held >= HELD_MAX) ||
                (d->state == UP && pr_stream_queued(d->stream) > QUEUED_MAX);
    if (busy) {
        ing_auth_ready(r, ING_AUTH_UNAVAILABLE);
        return;
    }
    (void)pr_buf_reserve(&line, initial.len * 2 + 512);
    ing_dovecot_auth(&q, &line);
    (void)pr_buf_reserve(&r->hello, line.len + 1);
    pr_buf_add(&r->hello, pr_slice_from(pr_buf_slice(&line), sizeof "AUTH\t1" - 1));
    pr_buf_wipe(&line);
    if (d->state == UP) {
        send_auth(d, r);
        return;
    }
    pr_list_push_back(&d->held, &r->link);
    d->n_held++;
}

static void dovecot_respond(struct auth_request *r, struct pr_slice response)
{
    struct dovecot *d = r->auth->dovecot;
    struct pr_buf line = {NULL, 0, 0};
    if (r->accepted) {
        ing_auth_ready(r, response.len == 0 ? ING_AUTH_OK : ING_AUTH_MALFORMED);
        return;
    }
    if (d == NULL || d->state != UP || r->id == 0) {
        ing_auth_ready(r, ING_AUTH_UNAVAILABLE); /* the server that knew the request is gone */
        return;
    }
    (void)pr_buf_reserve(&line, response.len * 2 + 64);
    ing_dovecot_cont(r->id, response, &line);
    pr_stream_write(d->stream, pr_buf_slice(&line));
    pr_buf_wipe(&line);
    pr_list_push_back(&d->sent, &r->link);
}

static bool dovecot_abort(struct auth_request *r)
{
    struct dovecot *d = r->auth->dovecot;
    bool waited = d != NULL && pr_mono_since(pr_clock_now().mono, r->since) >= d->timeout_ms;
    bool held = r->hello.len > 0, open = r->id != 0;
    if (d == NULL)
        return true;
    if (open && d->state == UP) {
        struct pr_buf line = {NULL, 0, 0};
        ing_dovecot_cancel(r->id, &line);
        pr_stream_write(d->stream, pr_buf_slice(&line));
        pr_buf_fini(&line);
    }
    if (held || open)
        put_off(d, r);
    /* The server had its time and did not answer; a new connection may reach one that does. */
    if (open && waited && !r->accepted && d->state == UP)
        go_down(d, "no answer");
    return true;
}

const struct auth_backend ing_auth_dovecot_backend = {
    .start = dovecot_start, .respond = dovecot_respond, .abort = dovecot_abort};

/* ---- the server's lines ---- */

static void came_up(struct dovecot *d)
{
    struct pr_buf swap = d->mechanisms;
    d->mechanisms = d->seen;
    d->seen = swap;
    d->state = UP;
    d->retry_ms = RETRY_MIN_MS;
    d->told_down = false;
    pr_server_works(d->auth->log, "server in", "ingress.auth.dovecot");
    d->n_held = 0;
    ing_dovecot_set_policy(d, d->auth->policy);
    pr_info(d->auth->log, "auth_server_up", PR_SL("mechanisms", pr_buf_slice(&d->mechanisms)));
    for (struct pr_list *l; (l = pr_list_first(&d->held)) != NULL;)
        send_auth(d, pr_list_entry(l, struct auth_request, link));
}

static bool login_usable(struct pr_slice login)
{
    return login.len > 0 && login.len <= PR_LOGIN_MAX && pr_mail_text_valid(login);
}

static void on_reply(struct dovecot *d, struct ing_dovecot_line *l)
{
    struct auth_request *r = pr_map_get(&d->by_id, l->id);
    if (r == NULL)
        return; /* aborted meanwhile */
    pr_buf_clear(&r->challenge);
    pr_buf_add(&r->challenge, pr_buf_slice(&l->data));
    if (l->kind == ING_DOVECOT_CONT) {
        ing_auth_ready(r, ING_AUTH_CHALLENGE);
        return;
    }
    put_off(d, r);
    pr_buf_clear(&r->login);
    if (login_usable(pr_buf_slice(&l->user)))
        pr_buf_add(&r->login, pr_buf_slice(&l->user));
    if (l->kind == ING_DOVECOT_FAIL)
        ing_auth_ready(r, l->temporary ? ING_AUTH_UNAVAILABLE : ING_AUTH_FAILED);
    else if (r->login.len == 0)
        ing_auth_ready(r, ING_AUTH_UNAVAILABLE);
    else if (l->has_data && l->data.len > 0) {
        r->accepted = true;
        ing_auth_ready(r, ING_AUTH_CHALLENGE);
    } else
        ing_auth_ready(r, ING_AUTH_OK);
}

/* Returns NULL, or why the connection cannot be used. */
static const char *on_greeting(struct dovecot *d, const struct ing_dovecot_line *l)
{
    enum { MECHANISMS_MAX = 1024 };
    switch (l->kind) {
    case ING_DOVECOT_VERSION:
        d->version_ok = l->major == ING_DOVECOT_MAJOR;
        return d->version_ok ? NULL : "another version of the protocol";
    case ING_DOVECOT_MECH:
        if (d->seen.len < MECHANISMS_MAX) {
            pr_buf_str(&d->seen, d->seen.len > 0 ? " " : "");
            pr_buf_add(&d->seen, l->mechanism);
        }
        return NULL;
    case ING_DOVECOT_DONE:
        if (!d->version_ok)
            return "no version";
        came_up(d);
        return NULL;
    case ING_DOVECOT_OTHER:
        return NULL;
    case ING_DOVECOT_OK:
    case ING_DOVECOT_FAIL:
    case ING_DOVECOT_CONT:
        break;
    }
    return "an answer before the greeting was over";
}

static void on_line(struct dovecot *d, struct pr_slice line)
{
    struct ing_dovecot_line l;
    const char *wrong = NULL;
    if (ing_dovecot_parse(line, &l) != 0) {
        go_down(d, "malformed line");
        return;
    }
    if (d->state == GREETING)
        wrong = on_greeting(d, &l);
    else if (l.kind == ING_DOVECOT_OK || l.kind == ING_DOVECOT_FAIL || l.kind == ING_DOVECOT_CONT)
        on_reply(d, &l);
    ing_dovecot_line_fini(&l);
    if (wrong != NULL)
        go_down(d, wrong);
}

static void on_data(struct pr_stream *s, struct pr_slice data)
{
    struct dovecot *d = pr_stream_data(s);
    pr_buf_add(&d->in, data);
    struct pr_slice rest = pr_buf_slice(&d->in);
    for (size_t n; d->state != DOWN && (n = pr_slice_find(rest, '\n')) != SIZE_MAX;) {
        struct pr_slice line = pr_slice_head(rest, n);
        rest = pr_slice_from(rest, n + 1);
        on_line(d, line);
    }
    if (d->state != DOWN && rest.len > ING_DOVECOT_LINE_MAX)
        go_down(d, "endless line");
    pr_buf_consume(&d->in, d->in.len - rest.len);
}

/* ---- the connection ---- */

static void on_connect(struct pr_stream *s, int status)
{
    struct dovecot *d = pr_stream_data(s);
    if (status != 0) {
        go_down(d, pr_stream_error_text(s));
        return;
    }
    struct pr_buf hello = {NULL, 0, 0};
    /* The server refuses a process id that it knows already, so each connection sends a new number. */
    ing_dovecot_hello((uint32_t)(pr_random_seed() & INT32_MAX) | 1, &hello);
    pr_stream_write(s, pr_buf_slice(&hello));
    pr_buf_fini(&hello);
}

static void on_eof(struct pr_stream *s)
{
    go_down(pr_stream_data(s), "the server closed the connection");
}

static void dovecot_free(struct dovecot *d)
{
    struct auth *a = d->owner;
    pr_map_fini(&d->by_id);
    pr_buf_fini(&d->in);
    pr_buf_fini(&d->mechanisms);
    pr_buf_fini(&d->seen);
    pr_buf_fini(&d->offered);
    pr_host_lookup_cancel(d->lookup);
    pr_free(d->at.host);
    pr_free(d->at.unix_path);
    pr_free(d);
    a->n_closing--;
    ing_auth_maybe_closed(a);
}

static void on_close(struct pr_stream *s, int reason)
{
    struct dovecot *d = pr_stream_data(s);
    if (!d->lost)
        go_down(d, reason == 0 ? "closed" : pr_stream_error_text(s));
    d->stream = NULL;
    if (d->auth == NULL) {
        dovecot_free(d);
        return;
    }
    d->until = pr_mono_add(pr_clock_now().mono, d->retry_ms);
    d->retry_ms = PR_MIN(d->retry_ms * 2, (uint64_t)RETRY_MAX_MS);
}

static const struct pr_stream_ops stream_ops = {.on_connect = on_connect, .on_data = on_data, .on_eof = on_eof, .on_close = on_close};

static void on_found(void *data, const struct addrinfo *list)
{
    struct dovecot *d = data;
    unsigned n = 0;
    d->lookup = NULL;
    for (const struct addrinfo *a = list; a != NULL; a = a->ai_next)
        n++;
    if (n == 0) {
        go_down(d, "its name has no address");
        return;
    }
    for (unsigned i = d->failures % n; i > 0; i--)
        list = list->ai_next;
    d->stream = pr_stream_connect(d->auth->loop, list->ai_addr, NULL, &stream_ops, d);
}

static void connect_now(struct dovecot *d)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } to;
    d->state = GREETING;
    d->lost = d->version_ok = false;
    d->next_id = 1;
    d->until = pr_mono_add(pr_clock_now().mono, GREETING_MS);
    pr_buf_clear(&d->in);
    pr_buf_clear(&d->seen);
    if (d->at.unix_path != NULL) {
        d->stream = pr_stream_connect_unix(d->auth->loop, d->at.unix_path, &stream_ops, d);
        return;
    }
    if (uv_ip4_addr(d->at.host, d->at.port, &to.v4) == 0 || uv_ip6_addr(d->at.host, d->at.port, &to.v6) == 0)
        d->stream = pr_stream_connect(d->auth->loop, &to.any, NULL, &stream_ops, d);
    else
        d->lookup = pr_host_lookup(d->auth->loop, d->at.host, d->at.port, on_found, d);
}

/* ---- for auth.c ---- */

struct dovecot *ing_dovecot_new(struct auth *a, const struct pr_hostport *at, uint64_t timeout_ms)
{
    struct dovecot *d = pr_new(struct dovecot);
    d->auth = a;
    d->at.host = at->host == NULL ? NULL : pr_strdup(at->host);
    d->at.unix_path = at->unix_path == NULL ? NULL : pr_strdup(at->unix_path);
    d->at.port = at->port;
    d->timeout_ms = timeout_ms;
    d->retry_ms = RETRY_MIN_MS;
    pr_map_init(&d->by_id, pr_random_seed());
    pr_list_init(&d->sent);
    pr_list_init(&d->held);
    connect_now(d);
    return d;
}

static bool same_text(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

bool ing_dovecot_is_at(const struct dovecot *d, const struct pr_hostport *at, uint64_t timeout_ms)
{
    return same_text(d->at.host, at->host) && same_text(d->at.unix_path, at->unix_path) && d->at.port == at->port &&
           d->timeout_ms == timeout_ms;
}

void ing_dovecot_close(struct dovecot *d)
{
    struct auth *a = d->auth;
    fail_all(d);
    forget_ids(d);
    d->owner = a;
    d->auth = NULL;
    a->dovecot = NULL;
    a->n_closing++;
    d->state = DOWN;
    d->lost = true;
    if (d->stream != NULL)
        pr_stream_close(d->stream, 0);
    else
        dovecot_free(d);
}

void ing_dovecot_tick(struct dovecot *d)
{
    pr_mono now = pr_clock_now().mono;
    struct pr_list *first = pr_list_first(&d->sent);
    if (d->state == DOWN && d->stream == NULL && now.ms >= d->until.ms)
        connect_now(d);
    else if (d->state == GREETING && now.ms >= d->until.ms)
        go_down(d, "no greeting");
    else if (d->state == UP && first != NULL &&
             pr_mono_since(now, pr_list_entry(first, struct auth_request, link)->since) > d->timeout_ms)
        go_down(d, "no answer");
}

void ing_dovecot_set_policy(struct dovecot *d, const struct policy *policy)
{
    struct pr_slice rest = pr_slice_str(policy->mechanisms);
    pr_buf_clear(&d->offered);
    while (rest.len > 0) {
        struct pr_slice word = pr_slice_cut(rest, ' ', &rest);
        /* Until the server has sent its list, assume that it offers all of them. */
        if (d->mechanisms.len > 0 && !pr_has_iword(pr_buf_slice(&d->mechanisms), word))
            continue;
        pr_buf_str(&d->offered, d->offered.len > 0 ? " " : "");
        pr_buf_add(&d->offered, word);
    }
}

struct pr_slice ing_dovecot_mechanisms(const struct dovecot *d)
{
    return pr_buf_slice(&d->offered);
}
