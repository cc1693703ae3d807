/* bus.c - the bus between processes, with ZeroMQ's behaviour. Each connection keeps the order and never repeats a
 * message, but messages may be lost with their connection although the send succeeded. A DEALER reconnects by itself
 * under the same identity, and may not notice that it lost its connection. A cut network holds frames back until it is
 * healed or the connection is given up. These definitions replace common/net/bus/bus.c when the program is linked. */
#include "common/net/bus/bus.h"

#include "common/net/bus/bus_roster.h"
#include "common/net/bus/peers.h"

#include "world.h"

enum { NAME_MAX_ = 64 };
static const uint64_t GIVE_UP_US = 15 * 1000 * 1000, PUMP_AGAIN_US = 50 * 1000;

struct pr_bus_ctx {
    int unused;
};

/* A ROUTER, or the DEALER of a session. */
struct pr_bus {
    uv_loop_t *loop;
    struct proc *proc;
    bool bulk;
    pr_bus_recv_fn on_msg;
    void *data;
    struct session *session; /* NULL: a ROUTER */
};

struct pr_bus_msg {
    char peer[NAME_MAX_];
    size_t peer_len;
    struct pr_buf header, payload;
};

struct frame {
    struct pr_list link;
    uint64_t at_us;
    struct pr_buf header, payload;
};

enum direction { TO_NODE, TO_CLIENT };
struct session {
    struct pr_list link; /* in world->sessions */
    struct proc *client, *server;
    bool bulk;
    char identity[NAME_MAX_];
    size_t identity_len;
    struct pr_bus *dealer; /* NULL: closed */
    bool connected, closed;
    unsigned refs; /* its events that are still queued */
    struct pr_list pipes[2];
    bool pumping[2];
    uint64_t last_at[2];
    uint64_t blocked_since;
};

/* The ROUTERs of the nodes, by process. */
struct routers {
    struct pr_bus *of[PROC_NR][2];
};
static struct routers routers;

/* --- messages and sockets --- */

struct pr_slice pr_bus_msg_peer(const struct pr_bus_msg *m)
{
    return pr_slice(m->peer, m->peer_len);
}

const char *pr_bus_msg_address(const struct pr_bus_msg *m)
{
    (void)m;
    return NULL;
}

struct pr_slice pr_bus_msg_header(const struct pr_bus_msg *m)
{
    return pr_buf_slice(&m->header);
}

struct pr_slice pr_bus_msg_payload(const struct pr_bus_msg *m)
{
    return pr_buf_slice(&m->payload);
}

bool pr_bus_msg_is_from(const struct pr_bus_msg *m, enum pr_role role, struct pr_slice node_id)
{
    (void)m;
    (void)role;
    (void)node_id;
    return true; /* not secured */
}

void pr_bus_msg_stand_in(const struct pr_bus_msg *m, uint64_t number, struct pr_buf *out)
{
    (void)m;
    pr_buf_printf(out, "for:%016" PRIx64, number);
}

/* Frames between nodes do not come this way: raft_host.c, members.c. */
void pr_peer_frame_free(struct pr_peer_frame *f)
{
    pr_free(f);
}

struct pr_roster *pr_bus_roster(struct pr_bus_ctx *c)
{
    (void)c;
    return NULL;
}

unsigned pr_bus_roster_changes(struct pr_bus_ctx *c)
{
    (void)c;
    return 0;
}

const char *pr_bus_local_scheduler(const struct pr_bus_ctx *c)
{
    (void)c;
    return NULL;
}

void pr_bus_spoofed(struct pr_bus *b, const struct pr_bus_msg *m)
{
    (void)b;
    (void)m;
}

struct pr_shared *pr_bus_msg_share(struct pr_bus_msg *m)
{
    struct pr_buf copy = {0};
    pr_buf_add(&copy, pr_buf_slice(&m->payload));
    return pr_shared_of_buf(&copy);
}

void pr_bus_msg_free(struct pr_bus_msg *m)
{
    if (m == NULL)
        return;
    pr_buf_fini(&m->header);
    pr_buf_fini(&m->payload);
    pr_free(m);
}

static bool is_bulk(const char *address)
{
    return pr_slice_find_slice(pr_slice_str(address), PR_SLICE_LIT("bulk")) != SIZE_MAX;
}

static void session_close(struct session *s);

int pr_bus_bind(struct pr_bus_ctx *c, uv_loop_t *loop, const char *address, pr_bus_recv_fn on_msg, void *data,
                struct pr_bus **ret, char **reterr_text)
{
    struct pr_bus *b = pr_new(struct pr_bus);
    (void)c;
    (void)reterr_text;
    b->loop = loop;
    b->proc = the_world()->running;
    b->bulk = is_bulk(address);
    b->on_msg = on_msg;
    b->data = data;
    routers.of[b->proc->id][b->bulk] = b;
    *ret = b;
    return 0;
}

void pr_bus_close(struct pr_bus *b, void (*on_closed)(void *data), void *data)
{
    if (b->session != NULL)
        session_close(b->session);
    else if (routers.of[b->proc->id][b->bulk] == b)
        routers.of[b->proc->id][b->bulk] = NULL;
    if (on_closed != NULL)
        loop_closed(b->loop, on_closed, data);
    pr_free(b);
}

/* --- pipes --- */

static void frame_free(struct frame *f)
{
    pr_list_remove(&f->link);
    pr_buf_fini(&f->header);
    pr_buf_fini(&f->payload);
    pr_free(f);
}

static void unref(struct session *s)
{
    if (--s->refs > 0)
        return;
    pr_list_remove(&s->link);
    pr_free(s);
}

static void drop_frames(struct session *s)
{
    for (int d = 0; d < 2; d++)
        while (!pr_list_empty(&s->pipes[d]))
            frame_free(pr_list_entry(s->pipes[d].next, struct frame, link));
}

static void try_connect(struct world *w, void *ptr, uint64_t value);

static void reset(struct session *s)
{
    struct world *w = the_world();
    drop_frames(s);
    s->blocked_since = 0;
    if (!s->connected)
        return;
    s->connected = false;
    w->n.resets++;
    s->refs++;
    after(w, NULL, between(w, 20, 600) * 1000, try_connect, s, 0);
}

static void try_connect(struct world *w, void *ptr, uint64_t value)
{
    struct session *s = ptr;
    (void)value;
    bool free_way = !w->cut[s->client->id][s->server->id] && !w->cut[s->server->id][s->client->id];
    if (s->closed || s->connected) {
        unref(s);
        return;
    }
    if (free_way && s->server->up && routers.of[s->server->id][s->bulk] != NULL) {
        s->connected = true;
        unref(s);
        return;
    }
    after(w, NULL, between(w, 50, 500) * 1000, try_connect, s, 0);
}

static void trace_frame(const struct session *s, const struct frame *f)
{
    struct pr_arena arena = {0};
    struct wire_msg m;
    if (pr_wire_decode(pr_buf_slice(&f->header), pr_buf_slice(&f->payload), &arena, &m) == 0 &&
        m.type != WIRE_HEARTBEAT && m.type != WIRE_HELLO && m.type != WIRE_HELLO_OK && m.type != WIRE_GATE_REQ &&
        m.type != WIRE_GATE_GRANT)
        trace("gets %s on %.*s", pr_wire_type_names[m.type], (int)s->identity_len, s->identity);
    pr_arena_fini(&arena);
}

static void hand_over(struct session *s, enum direction d, struct frame *f)
{
    struct pr_bus *b = d == TO_NODE ? routers.of[s->server->id][s->bulk] : s->dealer;
    struct pr_bus_msg *m = pr_new(struct pr_bus_msg);
    if (the_world()->tracing)
        trace_frame(s, f);
    memcpy(m->peer, s->identity, s->identity_len);
    m->peer_len = s->identity_len;
    m->header = f->header;
    m->payload = f->payload;
    pr_buf_init(&f->header);
    pr_buf_init(&f->payload);
    frame_free(f);
    uv_loop_t *loop = b->loop;
    b->on_msg(b->data, b, m);
    if (loop != NULL)
        loop_kick(loop);
}

static void pump(struct world *w, void *ptr, uint64_t value)
{
    struct session *s = ptr;
    enum direction d = (enum direction)value;
    s->pumping[d] = false;
    unsigned from = d == TO_NODE ? s->client->id : s->server->id, to = d == TO_NODE ? s->server->id : s->client->id;
    struct proc *receiver = d == TO_NODE ? s->server : s->client;
    uint64_t wait = PUMP_AGAIN_US;
    while (!s->closed && s->connected && !pr_list_empty(&s->pipes[d])) {
        struct frame *f = pr_list_entry(s->pipes[d].next, struct frame, link);
        if (w->cut[from][to] || w->cut[to][from]) { /* TCP's acknowledgements do not pass either, so both directions stop */
            if (s->blocked_since == 0)
                s->blocked_since = w->us;
            /* If only one direction is cut, frames that were already on their way in the other still arrive. */
            if (w->cut[from][to] || f->at_us > s->blocked_since) {
                if (w->us > s->blocked_since + GIVE_UP_US)
                    reset(s);
                break;
            }
        } else {
            s->blocked_since = 0;
        }
        uint64_t at = PR_MAX(f->at_us, receiver->paused_us);
        if (at > w->us) {
            wait = at - w->us;
            break;
        }
        pr_list_remove(&f->link);
        struct proc *before = dlv_client_enter(receiver);
        hand_over(s, d, f);
        leave(before);
    }
    if (!s->closed && s->connected && !pr_list_empty(&s->pipes[d]) && !s->pumping[d]) {
        s->pumping[d] = true;
        s->refs++;
        after(w, NULL, wait, pump, s, value);
    }
    unref(s);
}

/* Takes both. */
static void put_on(struct session *s, enum direction d, struct pr_buf *header, struct pr_buf *payload)
{
    struct world *w = the_world();
    struct frame *f = pr_new(struct frame);
    pr_list_init(&f->link);
    f->header = *header;
    if (payload != NULL)
        f->payload = *payload;
    f->at_us = w->us + 100 + pr_rng_below(&w->rng, chance(w, 20000) ? 200000 : 2000);
    f->at_us = PR_MAX(f->at_us, s->last_at[d]);
    s->last_at[d] = f->at_us;
    pr_list_push_back(&s->pipes[d], &f->link);
    if (s->pumping[d])
        return;
    s->pumping[d] = true;
    s->refs++;
    after(w, NULL, f->at_us - w->us, pump, s, d);
}

/* --- the node's side --- */

static struct session *session_of(const struct pr_bus *b, struct pr_slice peer)
{
    struct world *w = the_world();
    for (struct pr_list *it = w->sessions.next; it != &w->sessions; it = it->next) {
        struct session *s = pr_list_entry(it, struct session, link);
        if (s->server == b->proc && s->bulk == b->bulk && !s->closed && pr_slice_eq(peer, pr_slice(s->identity, s->identity_len)))
            return s;
    }
    return NULL;
}

int pr_bus_send(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, struct pr_buf *payload)
{
    struct session *s = b->session != NULL ? b->session : session_of(b, peer);
    struct pr_buf head = {0}, body = {0};
    if (payload != NULL) {
        body = *payload;
        pr_buf_init(payload);
    }
    if (s == NULL || !s->connected || !b->proc->up) {
        pr_buf_fini(&body);
        return PR_EUNAVAIL;
    }
    pr_buf_add(&head, header);
    put_on(s, b->session != NULL ? TO_NODE : TO_CLIENT, &head, &body);
    return 0;
}

int pr_bus_send_shared(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, struct pr_shared *payload)
{
    struct pr_buf copy = {0};
    pr_buf_add(&copy, payload->bytes);
    return pr_bus_send(b, peer, header, &copy);
}

/* --- the client's side --- */

/* "...NODE" or "...NODE-bulk": see bus_address. */
static struct proc *server_at(const char *address)
{
    struct pr_slice a = pr_slice_str(address);
    size_t at = pr_slice_rfind(a, '/');
    uint32_t node;
    struct pr_slice rest, name = pr_slice_cut(pr_slice_from(a, at + 1), '-', &rest);
    int rc = pr_parse_u32(name, NODES_MAX - 1, &node);
    pr_assert(at != SIZE_MAX && rc == 0);
    return &the_world()->procs[PROC_NODE + node];
}

void bus_address(unsigned node, bool bulk, char *out, size_t size)
{
    (void)snprintf(out, size, "ipc:///nonexistent/%u%s", node, bulk ? "-bulk" : "");
}

int pr_bus_connect(struct pr_bus_ctx *c, uv_loop_t *loop, const char *address, struct pr_slice identity,
                   pr_bus_recv_fn on_msg, void *data, struct pr_bus **ret, char **reterr_text)
{
    struct world *w = the_world();
    struct session *s = pr_new(struct session);
    struct pr_bus *b = pr_new(struct pr_bus);
    (void)c;
    (void)reterr_text;
    pr_assert(identity.len < sizeof s->identity);
    *b = (struct pr_bus){.loop = loop, .proc = w->running, .bulk = is_bulk(address), .on_msg = on_msg, .data = data, .session = s};
    s->client = w->running;
    s->server = server_at(address);
    s->bulk = b->bulk;
    s->dealer = b;
    memcpy(s->identity, identity.ptr, identity.len);
    s->identity_len = identity.len;
    s->refs = 2; /* one for the owner, one for the first attempt to connect */
    pr_list_init(&s->link);
    pr_list_push_back(&w->sessions, &s->link);
    pr_list_init(&s->pipes[TO_NODE]);
    pr_list_init(&s->pipes[TO_CLIENT]);
    after(w, NULL, between(w, 1, 20) * 1000, try_connect, s, 0);
    *ret = b;
    return 0;
}

static void session_close(struct session *s)
{
    s->closed = true;
    s->connected = false;
    s->dealer = NULL;
    drop_frames(s);
    unref(s);
}

void bus_reset(struct world *w, struct proc *from, struct proc *to)
{
    for (struct pr_list *it = w->sessions.next; it != &w->sessions; it = it->next) {
        struct session *s = pr_list_entry(it, struct session, link);
        bool here = s->client == from || s->server == from, there = to == NULL || s->client == to || s->server == to;
        if (here && there)
            reset(s);
    }
}

void bus_close_all(struct world *w)
{
    while (!pr_list_empty(&w->sessions)) {
        struct session *s = pr_list_entry(w->sessions.next, struct session, link);
        drop_frames(s);
        s->refs = 1;
        unref(s);
    }
}

/* Its ingresses have one lane. */
void *pr_bus_ctx_attached(const struct pr_bus_ctx *c)
{
    (void)c;
    return NULL;
}
