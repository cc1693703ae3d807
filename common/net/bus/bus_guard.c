/* bus_guard.c - secured sockets: sets their keys, checks senders, and reconnects after a refusal.
 *
 * libzmq 4.3.4 does not repeat a handshake that was refused, although the key may be listed a moment later. So each
 * secured DEALER has a watchdog. A monitor tells it whether the node refused or is absent. After one second (refused)
 * or five (absent) without a connection, the watchdog disconnects and connects again with the present keys.
 *
 * A ROUTER keeps a table of senders by key: whether the present list accepts them, and the limit of their
 * frames (flood.h). Its monitor only counts handshakes that it refused before a key was known, not those whose
 * peer hung up: a lane does that whenever it closes a socket that it has just opened.
 *
 * A DEALER without keys may see a secured node's greeting first, hang up, and never try again. So over TCP it has the
 * watchdog too: it reports the refusal, and repeats the handshake, which lets the node see its greeting. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/tick/tick.h"
#include "common/net/bus/bus_internal.h"
#include "common/sys/clock.h"

enum { RETRY_REFUSED_MS = 1000, RETRY_ABSENT_MS = 5000, SENDERS_MAX = PR_ALLOWED_MAX + 256, GUARD_HANDLES = 2 };

static const int watched = ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL |
                           ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH | ZMQ_EVENT_DISCONNECTED;

/* --- keys --- */

static bool set_text(void *socket, int option, const char *text)
{
    return zmq_setsockopt(socket, option, text, strlen(text)) == 0;
}

static bool set_client_keys(struct pr_bus *b, const char *server_key)
{
    memcpy(b->used_key, server_key, PR_KEY_TEXT);
    return set_text(b->socket, ZMQ_CURVE_SERVERKEY, b->used_key) && set_text(b->socket, ZMQ_CURVE_PUBLICKEY, b->own.public_key) &&
           set_text(b->socket, ZMQ_CURVE_SECRETKEY, b->own.secret_key);
}

static bool set_server_keys(struct pr_bus *b)
{
    int server = 1;
    char roles[16];
    (void)snprintf(roles, sizeof roles, "%u", b->roles);
    return zmq_setsockopt(b->socket, ZMQ_CURVE_SERVER, &server, sizeof server) == 0 &&
           set_text(b->socket, ZMQ_CURVE_SECRETKEY, b->own.secret_key) && set_text(b->socket, ZMQ_ZAP_DOMAIN, roles);
}

int pr_bus_guard_options(struct pr_bus *b, const struct bus_options *o, const char **reterr_why)
{
    struct pr_secured_endpoint e = {0};
    if (!pr_ctx_secured(b->ctx)) {
        *reterr_why = "the other side has a key, but this process has none";
        return o->server_key == NULL ? 0 : PR_EDENIED;
    }
    b->generation = atomic_load(&b->ctx->generation);
    bool known = pr_ctx_endpoint(b->ctx, o->address, &b->own, &e);
    if (!known && o->server_key == NULL) {
        *reterr_why = "there is no key for this address";
        return PR_EDENIED;
    }
    if (e.plain && o->server_key == NULL) {
        pr_key_pair_clear(&b->own);
        return 0;
    }
    b->secured = true;
    b->roles = e.roles;
    b->frames_per_s = pr_ctx_frames_per_s(b->ctx);
    pr_map_init(&b->senders, 0);
    if (o->server_key != NULL)
        b->server_key = pr_strdup(o->server_key);
    *reterr_why = zmq_strerror(EINVAL);
    bool good = b->router ? set_server_keys(b) : set_client_keys(b, o->server_key != NULL ? o->server_key : e.key);
    return good ? 0 : PR_EINVAL;
}

/* --- monitor --- */

static bool needs_guard(const struct pr_bus *b)
{
    return b->secured || (!b->router && strncmp(b->address, "tcp:", 4) == 0);
}

static bool needs_monitor(const struct pr_bus *b)
{
    return needs_guard(b) || (!b->router && b->ctx->on_lost != NULL && b->ctx->hub == NULL);
}

static void on_handshake_failed(struct pr_bus *b)
{
    pr_ctx_refuse(b->ctx, b->router ? PR_BUS_REFUSED_HANDSHAKE : PR_BUS_REFUSED_BY_NODE, b->address, NULL);
    b->state = BUS_REFUSED;
}

/* A node that has another key than we expect hangs up without a word, and each time. One that stops does it once. */
static void on_hang_up(struct pr_bus *b)
{
    if (b->hung_up)
        on_handshake_failed(b);
    b->hung_up = true;
}

static void on_event(struct pr_bus *b, uint16_t event, uint32_t value)
{
    enum { ZAP_TRY_AGAIN = 500 };
    switch (event) {
    case ZMQ_EVENT_HANDSHAKE_SUCCEEDED:
        b->state = BUS_UP;
        b->hung_up = false;
        break;
    case ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL:
        if (b->secured && !b->router)
            on_hang_up(b);
        break;
    case ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL:
        on_handshake_failed(b);
        break;
    case ZMQ_EVENT_HANDSHAKE_FAILED_AUTH:
        if (!b->router && value == ZAP_TRY_AGAIN) {
            b->state = BUS_REFUSED;
        } else if (b->secured && !b->router) { /* on a ROUTER, ZAP has counted it already */
            b->ctx->denied++;
            on_handshake_failed(b);
        }
        break;
    case ZMQ_EVENT_DISCONNECTED:
        if (b->state != BUS_UP)
            break;
        b->state = BUS_CONNECTING;
        b->lost = !b->router && b->ctx->on_lost != NULL;
        if (b->lost)
            uv_idle_start(&b->idle, pr_bus_on_idle);
        break;
    default: break;
    }
}

/* Two frames: event (16 bits) and value (32 bits) in host order, then the endpoint. */
static void drain_monitor(struct pr_bus *b)
{
    for (;;) {
        struct {
            uint8_t bytes[6];
        } first = {0};
        char endpoint[256];
        int n;
        do
            n = zmq_recv(b->monitor, first.bytes, sizeof first.bytes, ZMQ_DONTWAIT);
        while (n < 0 && errno == EINTR);
        if (n < 0)
            return;
        (void)zmq_recv(b->monitor, endpoint, sizeof endpoint, ZMQ_DONTWAIT);
        uint16_t event;
        uint32_t value;
        memcpy(&event, first.bytes, sizeof event);
        memcpy(&value, first.bytes + sizeof event, sizeof value);
        if (n == (int)sizeof first.bytes)
            on_event(b, event, value);
    }
}

static void on_monitor(uv_poll_t *h, int status, int events)
{
    (void)status;
    (void)events;
    drain_monitor(h->data);
}

int pr_bus_guard_monitor(struct pr_bus *b)
{
    char name[64];
    int linger = 0;
    if (!needs_monitor(b))
        return 0;
    /* The daemons of one process share ZeroMQ's names. */
    (void)snprintf(name, sizeof name, "inproc://monitor-%p-%u", (void *)b->ctx, atomic_fetch_add(&b->ctx->monitors, 1));
    if (zmq_socket_monitor(b->socket, name, watched) != 0)
        return PR_EIO;
    b->monitor = zmq_socket(b->ctx->zmq, ZMQ_PAIR);
    bool good = b->monitor != NULL && zmq_setsockopt(b->monitor, ZMQ_LINGER, &linger, sizeof linger) == 0 &&
                zmq_connect(b->monitor, name) == 0;
    return good ? 0 : PR_EIO;
}

/* --- watchdog --- */

/* Loads changed keys from the context. True: this socket's keys have changed. */
static bool refresh_keys(struct pr_bus *b)
{
    struct pr_secured_endpoint e = {0};
    struct pr_key_pair own = {0};
    unsigned generation = atomic_load(&b->ctx->generation);
    if (generation == b->generation)
        return false;
    b->generation = generation;
    bool known = pr_ctx_endpoint(b->ctx, b->address, &own, &e);
    const char *key = b->server_key != NULL ? b->server_key : known ? e.key : b->used_key;
    bool changed = strcmp(key, b->used_key) != 0 || strcmp(own.public_key, b->own.public_key) != 0;
    b->own = own;
    pr_key_pair_clear(&own);
    return changed && set_client_keys(b, key);
}

void pr_bus_connect_anew(struct pr_bus *b)
{
    const char *at = b->named || b->endpoint != NULL ? b->endpoint : b->address;
    if (at == NULL)
        return;
    (void)zmq_disconnect(b->socket, at);
    (void)zmq_connect(b->socket, at);
    b->state = BUS_CONNECTING;
    b->tried_ms = pr_clock_now().mono.ms;
    if (!b->draining)
        uv_idle_start(&b->idle, pr_bus_on_idle); /* the calls above may have consumed an edge */
}

static void on_watch(uv_timer_t *t)
{
    struct pr_bus *b = t->data;
    if (b->closing)
        return;
    (void)uv_timer_start(t, on_watch, pr_tick_in(uv_now(t->loop), PR_TICK_SLOW_MS), 0);
    pr_bus_enter(b);
    if (b->named && b->state != BUS_UP)
        pr_bus_look_up(b);
    bool changed = b->secured && refresh_keys(b);
    uint64_t waited = pr_clock_now().mono.ms - b->tried_ms;
    if (changed || (b->state == BUS_REFUSED && waited >= RETRY_REFUSED_MS) ||
        (b->secured && b->state == BUS_CONNECTING && waited >= RETRY_ABSENT_MS))
        pr_bus_connect_anew(b);
    pr_bus_leave(b);
}

/* --- senders --- */

static void clear_senders(struct pr_bus *b)
{
    size_t it = 0;
    for (struct bus_sender *s; (s = pr_map_next(&b->senders, &it, NULL)) != NULL;) {
        pr_flood_fini(&s->flood);
        pr_free(s);
    }
    pr_map_fini(&b->senders);
    pr_map_init(&b->senders, 0);
}

static struct bus_sender *find_sender(struct pr_bus *b, struct pr_slice key)
{
    struct bus_sender *s = pr_map_get_str(&b->senders, key);
    unsigned generation = atomic_load_explicit(&b->ctx->generation, memory_order_acquire);
    if (s != NULL && s->generation == generation)
        return s;
    if (s == NULL) {
        /* The table only grows this large after many changes of the list. */
        if (pr_map_count(&b->senders) >= SENDERS_MAX)
            clear_senders(b);
        s = pr_new(struct bus_sender);
        (void)pr_map_put_str(&b->senders, key, s);
    }
    char text[PR_KEY_TEXT + 1] = "";
    memcpy(text, key.ptr, PR_MIN(key.len, (size_t)PR_KEY_TEXT));
    s->generation = generation;
    s->admitted = pr_ctx_admit(b->ctx, text, b->roles, &s->who) == PR_BUS_ADMITTED;
    return s;
}

/* Splits the user id "KEY ROLE NODE", which zap.c has set. */
static bool split_user(const struct pr_bus_msg *m, struct pr_slice *ret_key, enum pr_role *ret_role, struct pr_slice *ret_node)
{
    if (m->on_behalf != NULL) {
        *ret_key = pr_slice(m->on_behalf->key, PR_KEY_TEXT);
        *ret_role = m->on_behalf->role;
        *ret_node = pr_slice_str(m->on_behalf->node);
        return true;
    }
    zmq_msg_t *frame = (zmq_msg_t *)(uintptr_t)&m->frames[0]; /* there is no const form */
    struct pr_slice rest = pr_slice_str(zmq_msg_gets(frame, "User-Id"));
    *ret_key = pr_slice_cut(rest, ' ', &rest);
    struct pr_slice role = pr_slice_cut(rest, ' ', ret_node);
    return ret_key->len == PR_KEY_TEXT && pr_role_parse(role, ret_role);
}

const char *pr_bus_msg_address(const struct pr_bus_msg *m)
{
    return m->on_behalf != NULL ? NULL : zmq_msg_gets((zmq_msg_t *)(uintptr_t)&m->frames[0], "Peer-Address");
}

bool pr_bus_msg_sender(const struct pr_bus_msg *m, enum pr_role *ret_role, struct pr_slice *ret_node)
{
    struct pr_slice key;
    return split_user(m, &key, ret_role, ret_node);
}

bool pr_bus_msg_is_from(const struct pr_bus_msg *m, enum pr_role role, struct pr_slice node_id)
{
    enum pr_role bound;
    struct pr_slice key, node;
    if (!split_user(m, &key, &bound, &node)) /* the socket is not secured: a secured ROUTER drops such messages */
        return pr_bus_msg_may_be(m, role);
    return bound == role && pr_slice_starts(node_id, node) && (node_id.len == node.len || node_id.ptr[node.len] == '/');
}

static const char stand_in_prefix[] = "for:";

void pr_bus_msg_stand_in(const struct pr_bus_msg *m, uint64_t number, struct pr_buf *out)
{
    struct pr_slice key, node;
    enum pr_role role;
    pr_buf_str(out, stand_in_prefix);
    if (split_user(m, &key, &role, &node))
        pr_buf_add(out, key);
    pr_buf_printf(out, "%016llx", (unsigned long long)number);
}

/* The lane whose message a scheduler passes on. NULL: it is refused. */
static struct bus_sender *find_lane(struct pr_bus *b, struct pr_bus_msg *m)
{
    struct pr_slice key = pr_slice_head(pr_slice_from(pr_bus_msg_peer(m), sizeof stand_in_prefix - 1), PR_KEY_TEXT);
    struct bus_sender *s = find_sender(b, key);
    if (!s->admitted || s->who.role == PR_ROLE_SCHEDULER) {
        pr_ctx_refuse(b->ctx, PR_BUS_REFUSED_UNKNOWN_KEY, b->address, NULL);
        return NULL;
    }
    m->on_behalf = pr_memdup(&s->who, sizeof s->who);
    return s;
}

bool pr_bus_guard_admits(struct pr_bus *b, struct pr_bus_msg *m)
{
    struct pr_slice key, node;
    enum pr_role role;
    if (!b->secured || !b->router)
        return true; /* a DEALER receives only from the node whose key it checked */
    if (!split_user(m, &key, &role, &node)) {
        if (b->also_plain)
            return true; /* ZAP names the sender of everything that comes to the secured address */
        pr_ctx_refuse(b->ctx, PR_BUS_REFUSED_HANDSHAKE, b->address, NULL);
        return false;
    }
    struct bus_sender *s = find_sender(b, key);
    /* The connection was accepted for another role or node than the key has now, so treat the key as removed. */
    if (!s->admitted || s->who.role != role || !pr_slice_eq_str(node, s->who.node)) {
        pr_ctx_refuse(b->ctx, PR_BUS_REFUSED_REVOKED, b->address, s->admitted ? &s->who : NULL);
        return false;
    }
    if (role == PR_ROLE_SCHEDULER && pr_slice_starts(pr_bus_msg_peer(m), pr_slice_str(stand_in_prefix)))
        s = find_lane(b, m);
    if (s == NULL)
        return false;
    if (!pr_flood_admits(&s->flood, pr_bus_msg_peer(m), b->frames_per_s, b->now_ms)) {
        pr_ctx_refuse(b->ctx, PR_BUS_REFUSED_FLOOD, b->address, &s->who);
        return false;
    }
    return true;
}

void pr_bus_spoofed(struct pr_bus *b, const struct pr_bus_msg *m)
{
    struct pr_slice key, node;
    struct pr_allowed who = {0};
    bool known = split_user(m, &key, &who.role, &node);
    if (known)
        memcpy(who.node, node.ptr, PR_MIN(node.len, (size_t)PR_KEY_NODE_MAX));
    pr_ctx_refuse(b->ctx, PR_BUS_REFUSED_SPOOFED, b->address, known ? &who : NULL);
}

/* --- life --- */

int pr_bus_guard_start(struct pr_bus *b, uv_loop_t *loop)
{
    int fd;
    size_t size = sizeof fd;
    if (!needs_monitor(b))
        return 0;
    if (zmq_getsockopt(b->monitor, ZMQ_FD, &fd, &size) != 0 || uv_poll_init(loop, &b->monitor_poll, fd) != 0)
        return PR_EIO;
    uv_timer_init(loop, &b->timer);
    b->handles += GUARD_HANDLES;
    b->guarded = true;
    b->monitor_poll.data = b->timer.data = b;
    uv_poll_start(&b->monitor_poll, UV_READABLE, on_monitor);
    drain_monitor(b); /* its descriptor reports nothing before the first empty receive */
    b->tried_ms = pr_clock_now().mono.ms;
    if (!b->router && needs_guard(b))
        uv_timer_start(&b->timer, on_watch, PR_TICK_SLOW_MS, 0);
    return 0;
}

void pr_bus_guard_close(struct pr_bus *b, uv_close_cb on_closed)
{
    if (!b->guarded)
        return;
    uv_close((uv_handle_t *)&b->monitor_poll, on_closed);
    uv_close((uv_handle_t *)&b->timer, on_closed);
}

void pr_bus_guard_free(struct pr_bus *b)
{
    if (b->monitor != NULL) {
        (void)zmq_socket_monitor(b->socket, NULL, 0);
        (void)zmq_close(b->monitor);
    }
    if (b->secured) {
        clear_senders(b);
        pr_map_fini(&b->senders);
    }
    if (b->role_directory > 0)
        (void)close(b->role_directory);
    pr_free(b->server_key);
    pr_key_pair_clear(&b->own);
}
