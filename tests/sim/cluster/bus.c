/* bus.c - ZeroMQ's sockets. Each connection keeps the order and never repeats a message, but messages may be lost with
 * their connection although the send succeeded. A DEALER reconnects by itself under the same identity, and may not
 * notice that it lost its connection. A cut network holds frames back until it is healed or the connection is given up.
 * Frames between schedulers are also lost singly, as when their queue is full. Keys are not checked. */
#include "common/base/shared.h"
#include "common/net/bus/bus_internal.h"
#include "common/net/bus/bus_roster.h"
#include "system.h"

enum { GIVE_UP_US = 15 * SECOND_US, PUMP_AGAIN_US = 50 * 1000, MTU = 1400 };
enum direction { TO_ROUTER, TO_DEALER };

struct pipe {
    struct pr_list frames;
    bool pumping;
    uint64_t last_us;
    uint64_t too_large_us; /* since when its first frame does not fit the link */
};

struct socket {
    struct pr_bus bus; /* first */
    struct pr_list link;
    struct proc *proc;
    struct sim_loop *loop;
    struct pr_map dealers; /* of a ROUTER, by identity */
    /* Of a DEALER. */
    struct pr_buf identity;
    struct socket *router; /* NULL: not connected */
    struct pipe pipes[2];
    uint64_t blocked_us, give_up_us;
    bool of_peers;
};

struct frame {
    struct pr_list link;
    uint64_t at_us;
    struct socket *dealer, *to;
    struct pr_slice header, payload;
};

static struct pr_list sockets = {&sockets, &sockets};
static struct pr_map routers; /* by address */

/* --- messages --- */

static const struct frame *frame_of(const void *m) { return m; }

struct pr_slice pr_bus_msg_peer(const struct pr_bus_msg *m) { return pr_buf_slice(&frame_of(m)->dealer->identity); }
struct pr_slice pr_bus_msg_header(const struct pr_bus_msg *m) { return frame_of(m)->header; }
struct pr_slice pr_bus_msg_payload(const struct pr_bus_msg *m) { return frame_of(m)->payload; }
const char *pr_bus_msg_address(const struct pr_bus_msg *m) { return NULL; }
bool pr_bus_msg_is_from(const struct pr_bus_msg *m, enum pr_role role, struct pr_slice node_id) { return true; }
bool pr_bus_msg_sender(const struct pr_bus_msg *m, enum pr_role *ret_role, struct pr_slice *ret_node) { return false; }
void pr_bus_spoofed(struct pr_bus *b, const struct pr_bus_msg *m) { broken("a frame is taken for spoofed"); }
void pr_bus_msg_free(struct pr_bus_msg *m) { pr_free(m); }
int pr_zap_start(struct pr_bus_ctx *c, struct zap **ret) { return 0; }

void pr_bus_msg_stand_in(const struct pr_bus_msg *m, uint64_t number, struct pr_buf *out)
{
    pr_buf_printf(out, "for:%016" PRIx64, number);
}

struct pr_shared *pr_bus_msg_share(struct pr_bus_msg *m)
{
    struct pr_buf copy = {0};
    pr_buf_add(&copy, frame_of(m)->payload);
    return pr_shared_of_buf(&copy);
}

/* --- connections --- */

static void tell_lost(void *data)
{
    struct pr_bus *b = data;
    if (!b->closing && b->ctx->on_lost != NULL)
        b->ctx->on_lost(b->data, b);
}

static void try_connect(struct world *w, void *dealer, uint64_t value)
{
    struct socket *d = dealer, *r = pr_map_get_str(&routers, pr_slice_str(d->bus.address));
    if (d->bus.closing)
        return;
    if (r == NULL || r->bus.closing || is_cut(w, d->proc, r->proc)) {
        after(w, d->proc, between(w, 50, 500) * 1000, try_connect, d, 0);
        return;
    }
    d->router = r;
    (void)pr_map_put_str(&r->dealers, pr_buf_slice(&d->identity), d);
}

static void reset(struct world *w, struct socket *d)
{
    for (struct pipe *p = d->pipes; p < d->pipes + 2; p++)
        while (!pr_list_empty(&p->frames))
            pr_free(pr_list_pop_front(&p->frames));
    d->blocked_us = d->pipes[TO_ROUTER].too_large_us = d->pipes[TO_DEALER].too_large_us = 0;
    d->router = NULL;
    w->n.resets++;
    if (!w->faults || chance(w, 700000))
        loop_post(d->loop, tell_lost, d);
    after(w, d->proc, between(w, 20, 600) * 1000, try_connect, d, 0);
}

void bus_reset(struct world *w, struct proc *from, struct proc *to)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &sockets) {
        struct socket *d = pr_list_entry(it, struct socket, link);
        if (d->router != NULL && (d->proc == from || d->router->proc == from) &&
            (to == NULL || d->proc == to || d->router->proc == to))
            reset(w, d);
    }
}

void bus_forget(struct world *w, struct proc *p)
{
    struct pr_list *it, *tmp;
    bus_reset(w, p, NULL);
    pr_list_foreach (it, tmp, &sockets) {
        struct socket *s = pr_list_entry(it, struct socket, link);
        if (s->proc == p)
            pr_bus_close(&s->bus, NULL, NULL);
    }
}

/* --- frames on their way --- */

static void describe(const struct wire_msg *m, struct pr_buf *out)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    for (size_t i = 0; m->type == WIRE_JOB && i < m->jobs.n; i++) {
        pr_wire_queue_id_format(m->jobs.shard, m->jobs.items[i].msg_id, id);
        pr_buf_printf(out, " %s", id);
    }
    for (size_t i = 0; m->type == WIRE_GATE_REQ && i < m->gate_req.n; i++) {
        const struct gate_want *g = &m->gate_req.items[i];
        pr_buf_printf(out, " %.*s/%.*s: %u open, wants %u;", PR_SLICE_ARG(g->destination), PR_SLICE_ARG(g->pool),
                      g->open, g->wants);
    }
    for (size_t i = 0; m->type == WIRE_GATE_GRANT && i < m->gate_grant.n; i++) {
        const struct gate_slot *g = &m->gate_grant.items[i];
        pr_buf_printf(out, " %.*s/%.*s: %u", PR_SLICE_ARG(g->destination), PR_SLICE_ARG(g->pool), g->slots);
        if (g->rate_count != 0)
            pr_buf_printf(out, ", %" PRIu64 " in %" PRIu64 " ms", g->rate_count, g->rate_per_ms);
        pr_buf_char(out, ';');
    }
}

static void trace_frame(const struct frame *f)
{
    struct pr_arena arena = {0};
    struct pr_buf details = {0};
    struct wire_msg m;
    if (pr_wire_decode(f->header, f->payload, &arena, &m) == 0 && m.type != WIRE_HEARTBEAT && m.type != WIRE_HELLO &&
        m.type != WIRE_HELLO_OK && m.type != WIRE_JOIN && m.type != WIRE_JOIN_OK) {
        describe(&m, &details);
        trace("gets %s from %s%s", pr_wire_type_names[m.type],
              f->to == f->dealer ? f->to->bus.address : f->dealer->proc->name, pr_buf_cstr(&details));
    }
    pr_buf_fini(&details);
    pr_arena_fini(&arena);
}

static void receive(void *data)
{
    const struct frame *f = data;
    struct pr_bus *b = &f->to->bus;
    if (the_world()->tracing && !f->dealer->of_peers)
        trace_frame(f);
    if (b->closing)
        pr_free(data);
    else
        b->on_msg(b->data, b, data);
}

/* A cut in one direction stops TCP's acknowledgements, so in the other only those arrive that were on their way. */
static bool is_blocked(struct world *w, struct socket *d, const struct frame *f)
{
    const struct proc *from = f->to == d ? d->router->proc : d->proc;
    if (!is_cut(w, from, f->to->proc))
        d->blocked_us = 0;
    else if (d->blocked_us == 0)
        d->blocked_us = w->us;
    return d->blocked_us != 0 && (w->cut[from->id][f->to->proc->id] || f->at_us > d->blocked_us);
}

static bool is_too_large(const struct world *w, const struct socket *d, struct pipe *p, const struct frame *f)
{
    const struct proc *from = f->to == d ? d->router->proc : d->proc;
    if (!w->small_only[from->id][f->to->proc->id] || f->header.len + f->payload.len <= MTU)
        p->too_large_us = 0;
    else if (p->too_large_us == 0)
        p->too_large_us = w->us;
    return p->too_large_us != 0;
}

static void pump(struct world *w, void *dealer, uint64_t direction)
{
    struct socket *d = dealer;
    struct pipe *p = &d->pipes[direction];
    while (!pr_list_empty(&p->frames)) {
        struct frame *f = pr_list_entry(p->frames.next, struct frame, link);
        bool blocked = is_blocked(w, d, f) || is_too_large(w, d, p, f);
        if (blocked && w->us > PR_MAX(d->blocked_us, p->too_large_us) + d->give_up_us) {
            reset(w, d);
        } else if (blocked || f->at_us > w->us) {
            after(w, NULL, blocked ? PUMP_AGAIN_US : f->at_us - w->us, pump, d, direction);
            return;
        } else {
            pr_list_remove(&f->link);
            loop_post(f->to->loop, receive, f);
        }
    }
    p->pumping = false;
}

static uint64_t delay_us(struct world *w, const struct socket *d)
{
    if (w->loss_ppm > 0 && chance(w, 10000))
        return between(w, 100, 2 * SECOND_US);
    return between(w, 100, chance(w, !d->of_peers ? 20000 : w->faults ? 2000 : 0) ? 200000 : 2000);
}

static int send_frame(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, struct pr_slice payload)
{
    struct world *w = the_world();
    struct socket *s = (struct socket *)b, *d = b->router ? pr_map_get_str(&s->dealers, peer) : s;
    if (d == NULL || d->router == NULL || d->bus.closing || d->router->bus.closing)
        return PR_EUNAVAIL;
    if (d->of_peers && w->loss_ppm > 0 && chance(w, w->loss_ppm))
        return 0;
    struct pipe *p = &d->pipes[b->router ? TO_DEALER : TO_ROUTER];
    struct frame *f = pr_malloc(sizeof *f + header.len + payload.len);
    char *bytes = memcpy(f + 1, header.ptr, header.len);
    uint64_t at_us = w->us + delay_us(w, d);
    if (payload.len > 0)
        memcpy(bytes + header.len, payload.ptr, payload.len);
    p->last_us = PR_MAX(p->last_us, at_us);
    *f = (struct frame){.at_us = p->last_us,
                        .dealer = d,
                        .to = b->router ? d : d->router,
                        .header = {bytes, header.len},
                        .payload = {bytes + header.len, payload.len}};
    pr_list_push_back(&p->frames, &f->link);
    if (!p->pumping)
        after(w, NULL, f->at_us - w->us, pump, d, (uint64_t)(p - d->pipes));
    p->pumping = true;
    return 0;
}

int pr_bus_send(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, struct pr_buf *payload)
{
    int rc = send_frame(b, peer, header, payload == NULL ? PR_SLICE_LIT("") : pr_buf_slice(payload));
    if (payload != NULL)
        pr_buf_fini(payload);
    return rc;
}

int pr_bus_send_shared(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, struct pr_shared *payload)
{
    return send_frame(b, peer, header, payload->bytes);
}

int pr_bus_send_given(struct pr_bus *b, struct pr_slice header, void *bytes, size_t len, pr_bus_free_fn *free_fn,
                      void *hint)
{
    int rc = send_frame(b, PR_SLICE_LIT(""), header, pr_slice(bytes, len));
    free_fn(bytes, hint);
    return rc;
}

/* --- sockets --- */

/* Nobody reaches a clone, because the address is the original's. */
int pr_bus_bind_secured(struct pr_bus *b, const char *address)
{
    if (the_world()->running->id != PROC_CLONE)
        (void)pr_map_put_str(&routers, pr_slice_str(address), b);
    return 0;
}

int pr_bus_open(struct pr_bus_ctx *c, uv_loop_t *loop, const struct bus_options *o, struct pr_bus **ret,
                char **reterr_text)
{
    struct world *w = the_world();
    struct socket *s = pr_new(struct socket);
    s->bus = (struct pr_bus){.ctx = c,
                             .router = o->identity.len == 0,
                             .on_msg = o->on_msg,
                             .data = o->data,
                             .address = pr_strdup(o->address)};
    s->proc = w->running;
    s->loop = loop_of(loop);
    s->of_peers = o->unacknowledged_ms > 0;
    s->give_up_us = s->of_peers ? (uint64_t)o->unacknowledged_ms * 1000 : GIVE_UP_US;
    pr_buf_add(&s->identity, o->identity);
    pr_list_init(&s->pipes[TO_ROUTER].frames);
    pr_list_init(&s->pipes[TO_DEALER].frames);
    pr_list_push_back(&sockets, &s->link);
    keep_reachable(s); /* frames outlive it */
    loop_hold(s->loop, 1);
    *ret = &s->bus;
    if (s->bus.router)
        return pr_bus_bind_secured(&s->bus, o->address);
    after(w, s->proc, between(w, 1, 20) * 1000, try_connect, s, 0);
    return 0;
}

int pr_bus_connect(struct pr_bus_ctx *c, uv_loop_t *loop, const char *address, struct pr_slice identity,
                   pr_bus_recv_fn on_msg, void *data, struct pr_bus **ret, char **reterr_text)
{
    const struct bus_options o = {.address = address, .identity = identity, .on_msg = on_msg, .data = data};
    pr_assert(identity.len <= PR_BUS_PEER_MAX);
    return pr_bus_open(c, loop, &o, ret, reterr_text);
}

int pr_bus_bind(struct pr_bus_ctx *c, uv_loop_t *loop, const char *address, pr_bus_recv_fn on_msg, void *data,
                struct pr_bus **ret, char **reterr_text)
{
    return pr_bus_connect(c, loop, address, PR_SLICE_LIT(""), on_msg, data, ret, reterr_text);
}

static void tell_closed(void *data)
{
    struct socket *s = data;
    loop_hold(s->loop, -1);
    if (s->bus.on_closed != NULL)
        s->bus.on_closed(s->bus.on_closed_data);
}

/* What it has sent may still arrive. */
void pr_bus_close(struct pr_bus *b, void (*on_closed)(void *data), void *data)
{
    struct socket *s = (struct socket *)b;
    if (b->closing)
        return;
    b->closing = true;
    b->on_closed = on_closed;
    b->on_closed_data = data;
    s->give_up_us = 2 * SECOND_US;
    pr_list_remove(&s->link);
    loop_post(s->loop, tell_closed, s);
}
