/* bus.c - a ZeroMQ socket in a loop.
 *
 * ZMQ_FD is edge-triggered: it becomes readable when something happens, and any call on the socket may consume that
 * event. Only a receive that finds nothing shows that nothing is left; after it the descriptor is reliable until our
 * next call on the socket. So when the descriptor is readable, we receive until there is nothing. After a send, the
 * idle handle does the same before the loop can sleep again. After TURN_MESSAGES messages, the idle handle continues in
 * the next turn, so that other sockets are served too. ZMQ_EVENTS is not used: it costs a system call each time and
 * tells no more than an empty receive.
 *
 * Accepted: [peer] header [payload]. Anything else is dropped and counted. */
#include <errno.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/bus/bus_internal.h"
#include "common/sys/clock.h"

enum {
    TURN_MESSAGES = 256,
    COPY_BELOW = 2048, /* copying less is cheaper than a shared block with its free function */
    FRAMES_MAX = 2,
    CLOSE_LINGER_MS = 2000,
};

/* --- messages --- */

static struct pr_slice frame_slice(const zmq_msg_t *m)
{
    /* zmq_msg_data has no const form, but it does not change the message. */
    zmq_msg_t *unconst = (zmq_msg_t *)(uintptr_t)m;
    return pr_slice(zmq_msg_data(unconst), zmq_msg_size(m));
}

struct pr_slice pr_bus_msg_peer(const struct pr_bus_msg *m)
{
    return frame_slice(&m->peer);
}

struct pr_slice pr_bus_msg_header(const struct pr_bus_msg *m)
{
    return frame_slice(&m->frames[0]);
}

struct pr_slice pr_bus_msg_payload(const struct pr_bus_msg *m)
{
    return frame_slice(&m->frames[1]);
}

struct shared_frame {
    struct pr_shared shared;
    zmq_msg_t frame;
};

static void release_frame(struct pr_shared *s)
{
    struct shared_frame *f = pr_container_of(s, struct shared_frame, shared);
    (void)zmq_msg_close(&f->frame);
    pr_free(f);
}

struct pr_shared *pr_bus_msg_share(struct pr_bus_msg *m)
{
    struct shared_frame *f = pr_new(struct shared_frame);
    (void)zmq_msg_init(&f->frame);
    int rc = zmq_msg_copy(&f->frame, &m->frames[1]); /* of all but tiny frames it only counts a reference */
    pr_assert(rc == 0);
    pr_shared_init(&f->shared, frame_slice(&f->frame), release_frame);
    return &f->shared;
}

void pr_bus_msg_free(struct pr_bus_msg *m)
{
    if (m == NULL)
        return;
    (void)zmq_msg_close(&m->peer);
    for (size_t i = 0; i < FRAMES_MAX; i++)
        (void)zmq_msg_close(&m->frames[i]);
    pr_free(m->on_behalf);
    pr_free(m);
}

static struct pr_bus_msg *new_msg(void)
{
    struct pr_bus_msg *m = pr_new(struct pr_bus_msg);
    (void)zmq_msg_init(&m->peer);
    for (size_t i = 0; i < FRAMES_MAX; i++)
        (void)zmq_msg_init(&m->frames[i]);
    return m;
}

/* --- receiving --- */

static bool receive_frame(struct pr_bus *b, zmq_msg_t *into)
{
    int rc;
    do
        rc = zmq_msg_recv(into, b->socket, ZMQ_DONTWAIT);
    while (rc < 0 && errno == EINTR);
    FRAME_ARRIVES(zmq_msg_data(into));
    return rc >= 0;
}

/* Drops the remaining frames of a message that has too many. They are all here, because ZeroMQ delivers only complete messages. */
static void skip_frames(struct pr_bus *b)
{
    zmq_msg_t m;
    (void)zmq_msg_init(&m);
    while (receive_frame(b, &m) && zmq_msg_more(&m))
        continue;
    (void)zmq_msg_close(&m);
}

enum received { RECEIVED_NOTHING, RECEIVED_BAD, RECEIVED_GOOD };

static enum received receive_frames(struct pr_bus *b, struct pr_bus_msg **ret)
{
    zmq_msg_t first;
    (void)zmq_msg_init(&first);
    if (!receive_frame(b, &first)) {
        (void)zmq_msg_close(&first);
        return RECEIVED_NOTHING;
    }
    struct pr_bus_msg *m = *ret = new_msg();
    bool more = zmq_msg_more(&first) != 0;
    size_t n = b->router ? 0 : 1;
    (void)zmq_msg_move(b->router ? &m->peer : &m->frames[0], &first);
    for (; more && n < FRAMES_MAX; n++) {
        if (!receive_frame(b, &m->frames[n]))
            return RECEIVED_BAD;
        more = zmq_msg_more(&m->frames[n]) != 0;
    }
    if (more)
        skip_frames(b);
    bool bad = more || zmq_msg_size(&m->frames[0]) == 0 || zmq_msg_size(&m->peer) > PR_BUS_PEER_MAX;
    return bad ? RECEIVED_BAD : RECEIVED_GOOD;
}

/* False: there was nothing to receive. */
static bool receive_one(struct pr_bus *b)
{
    struct pr_bus_msg *m = NULL;
    switch (receive_frames(b, &m)) {
    case RECEIVED_NOTHING:
        return false;
    case RECEIVED_BAD:
        b->counts.dropped++;
        pr_bus_msg_free(m);
        return true;
    case RECEIVED_GOOD:
        if (!pr_bus_roles_admit(b, m) || !pr_bus_guard_admits(b, m)) {
            b->counts.dropped++;
            pr_bus_msg_free(m);
            return true;
        }
        b->counts.received++;
        b->on_msg(b->data, b, m);
        return true;
    }
    pr_unreachable();
}

void pr_bus_enter(struct pr_bus *b)
{
    if (b->shared != NULL)
        pthread_mutex_lock(b->shared);
}

void pr_bus_leave(struct pr_bus *b)
{
    if (b->shared != NULL)
        pthread_mutex_unlock(b->shared);
}

static void pr_bus_drain(struct pr_bus *b)
{
    pr_bus_enter(b);
    pr_assert(!b->draining);
    b->draining = true;
    if (b->secured)
        b->now_ms = pr_clock_now().mono.ms;
    bool more = true;
    for (unsigned n = 0; more && !b->closing && n < TURN_MESSAGES; n++)
        more = receive_one(b);
    b->draining = false;
    pr_bus_leave(b);
    if (b->closing)
        return;
    if (more)
        uv_idle_start(&b->idle, pr_bus_on_idle);
    else
        uv_idle_stop(&b->idle);
    if (!more && b->lost) {
        b->lost = false;
        b->ctx->on_lost(b->data, b);
    }
}

void pr_bus_on_idle(uv_idle_t *h) { pr_bus_drain(h->data); }

void pr_bus_on_poll(uv_poll_t *h, int status, int poll_events)
{
    (void)status;
    (void)poll_events;
    pr_bus_drain(h->data);
}

/* --- sending --- */

static void free_payload(void *bytes, void *hint)
{
    (void)hint;
    FRAME_ARRIVES(bytes);
    pr_free(bytes);
}

static void frame_of_slice(zmq_msg_t *m, struct pr_slice s)
{
    int rc = zmq_msg_init_size(m, s.len);
    pr_assert(rc == 0);
    if (s.len > 0)
        memcpy(zmq_msg_data(m), s.ptr, s.len);
}

/* Takes over the buffer's memory. */
static void frame_of_buf(zmq_msg_t *m, struct pr_buf *b)
{
    if (b->len < COPY_BELOW) {
        frame_of_slice(m, pr_buf_slice(b));
        pr_buf_fini(b);
        return;
    }
    int rc = zmq_msg_init_data(m, b->ptr, b->len, free_payload, NULL);
    pr_assert(rc == 0);
    pr_buf_init(b);
}

/* Frees m in any case. */
static int send_frame(struct pr_bus *b, zmq_msg_t *m, int flags)
{
    int rc;
    FRAME_LEAVES(zmq_msg_data(m));
    do
        rc = zmq_msg_send(m, b->socket, ZMQ_DONTWAIT | flags);
    while (rc < 0 && errno == EINTR);
    if (rc < 0)
        (void)zmq_msg_close(m);
    return rc < 0 ? PR_EUNAVAIL : 0;
}

static int send_slice(struct pr_bus *b, struct pr_slice s, int flags)
{
    zmq_msg_t m;
    frame_of_slice(&m, s);
    return send_frame(b, &m, flags);
}

/* Frees payload in any case; it may be NULL. */
static int send_all(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, zmq_msg_t *payload)
{
    pr_assert(header.len > 0);
    int rc = b->router ? send_slice(b, peer, ZMQ_SNDMORE) : 0;
    /* Once the ROUTER has taken the routing id, it accepts the other frames even if the peer disappears. */
    if (rc == 0)
        rc = send_slice(b, header, payload == NULL ? 0 : ZMQ_SNDMORE);
    if (payload != NULL && rc == 0)
        rc = send_frame(b, payload, 0);
    else if (payload != NULL)
        (void)zmq_msg_close(payload);
    if (rc == 0)
        b->counts.sent++;
    if (!b->draining && b->shared == NULL) /* a running drain ends with an empty receive anyway */
        uv_idle_start(&b->idle, pr_bus_on_idle);
    return rc;
}

int pr_bus_send(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, struct pr_buf *payload)
{
    if (b->closing) {
        if (payload != NULL)
            pr_buf_fini(payload);
        return PR_ECLOSED;
    }
    if (payload == NULL || payload->len == 0) {
        if (payload != NULL)
            pr_buf_fini(payload);
        return send_all(b, peer, header, NULL);
    }
    zmq_msg_t m;
    frame_of_buf(&m, payload);
    return send_all(b, peer, header, &m);
}

static int send_given(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, struct pr_buf bytes, pr_bus_free_fn *free_fn, void *hint)
{
    zmq_msg_t m;
    if (b->closing) {
        free_fn(bytes.ptr, hint);
        return PR_ECLOSED;
    }
    int rc = zmq_msg_init_data(&m, bytes.ptr, bytes.len, free_fn, hint);
    pr_assert(rc == 0);
    return send_all(b, peer, header, &m);
}

int pr_bus_send_given(struct pr_bus *b, struct pr_slice header, void *bytes, size_t len, pr_bus_free_fn *free_fn, void *hint)
{
    return send_given(b, (struct pr_slice){NULL, 0}, header, (struct pr_buf){bytes, len, len}, free_fn, hint);
}

static void unref_payload(void *bytes, void *shared)
{
    FRAME_ARRIVES(bytes);
    pr_shared_unref(shared);
}

int pr_bus_send_shared(struct pr_bus *b, struct pr_slice peer, struct pr_slice header, struct pr_shared *payload)
{
    return send_given(b, peer, header, pr_shared_view(payload), unref_payload, pr_shared_ref(payload));
}

/* --- closing --- */

static void on_handle_closed(uv_handle_t *h) { pr_bus_release(h->data); }

void pr_bus_release(struct pr_bus *b)
{
    if (--b->handles > 0)
        return;
    int linger = CLOSE_LINGER_MS;
    (void)zmq_setsockopt(b->socket, ZMQ_LINGER, &linger, sizeof linger);
    pr_bus_guard_free(b);
    (void)zmq_close(b->socket);
    pr_free(b->address);
    pr_free(b->endpoint);
    if (b->on_closed != NULL)
        b->on_closed(b->on_closed_data);
    pr_free(b);
}

void pr_bus_count(const struct pr_bus *b, struct pr_bus_counts *ret)
{
    *ret = b->counts;
}

bool pr_bus_endpoint(const struct pr_bus *b, char *out, size_t size)
{
    return zmq_getsockopt(b->socket, ZMQ_LAST_ENDPOINT, out, &size) == 0; /* this option processes no commands, so it consumes no edge */
}

void pr_bus_close(struct pr_bus *b, void (*on_closed)(void *data), void *data)
{
    if (b->closing)
        return;
    b->closing = true;
    b->on_closed = on_closed;
    b->on_closed_data = data;
    if (b->looking)
        (void)uv_cancel((uv_req_t *)&b->lookup);
    uv_close((uv_handle_t *)&b->poll, on_handle_closed);
    uv_close((uv_handle_t *)&b->idle, on_handle_closed);
    pr_bus_guard_close(b, on_handle_closed);
}
