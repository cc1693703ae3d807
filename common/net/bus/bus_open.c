/* bus_open.c - sockets of the bus: their options, binding and connecting. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/bus/bus_internal.h"
#include "common/sys/clock.h"
#include "common/sys/tcp.h"
#include "common/sys/unix_path.h"

enum {
    HANDLES = 2,
    RECONNECT_MIN_MS = 100,
    RECONNECT_SPREAD_MS = 400,
    RECONNECT_MAX_MS = 1000, /* a scheduler that has restarted is found within a second */
    CONNECT_MS = 3000, /* long enough for a second SYN */
    HANDSHAKE_MS = 5000,
    HEARTBEAT_MS = 5000,
    HEARTBEAT_TIMEOUT_MS = 15000,
    HEARTBEAT_TTL_MS = 20000,
    BACKLOG = 1024,
    HEADER_ROOM = 64 * 1024,
};

struct option {
    int name, value;
};

static int set_options(void *socket, const struct option *o, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (zmq_setsockopt(socket, o[i].name, &o[i].value, sizeof o[i].value) != 0)
            return PR_EIO;
    return 0;
}

static int set_common(void *socket, const struct bus_options *o, bool router)
{
    /* Each process has its own interval, so that not all reconnect to a restarted scheduler at once. */
    int reconnect =
        o->reconnect_ms != 0 ? o->reconnect_ms : RECONNECT_MIN_MS + (int)(pr_random_seed() % RECONNECT_SPREAD_MS);
    const struct option common[] = {
        {ZMQ_LINGER, 0},
        {ZMQ_SNDHWM, 0},
        {ZMQ_RCVHWM, 0},
        {ZMQ_IPV6, 1},
        {ZMQ_BACKLOG, BACKLOG},
        {ZMQ_RECONNECT_IVL, reconnect},
        {ZMQ_RECONNECT_IVL_MAX, o->reconnect_max_ms != 0 ? o->reconnect_max_ms : RECONNECT_MAX_MS},
        {ZMQ_HANDSHAKE_IVL, HANDSHAKE_MS},
        /* If a pod or machine has come back with another address, nothing answers at the old one, and the kernel would
         * try it for two minutes. */
        {ZMQ_CONNECT_TIMEOUT, CONNECT_MS},
        {ZMQ_TCP_KEEPALIVE, 1},
        {ZMQ_TCP_KEEPALIVE_IDLE, PR_TCP_IDLE_S},
        {ZMQ_TCP_KEEPALIVE_INTVL, PR_TCP_PROBE_S},
        {ZMQ_TCP_MAXRT, o->unacknowledged_ms != 0 ? o->unacknowledged_ms : PR_TCP_DEAD_MS},
    };
    /* Heartbeats only detect half-open TCP connections, because ZeroMQ's thread answers even if the process hangs. The
     * ROUTER sends none and uses the TTL in those that it receives. Otherwise libzmq 4.3.4 would abort: it keeps the
     * old connection of a peer that has reconnected, and fails when it sends a heartbeat on it. */
    const struct option heartbeat[] = {
        {ZMQ_HEARTBEAT_IVL, HEARTBEAT_MS},
        {ZMQ_HEARTBEAT_TIMEOUT, HEARTBEAT_TIMEOUT_MS},
        {ZMQ_HEARTBEAT_TTL, HEARTBEAT_TTL_MS},
    };
    int64_t max = (int64_t)(o->frame_max != 0 ? o->frame_max : PR_BUS_MSG_MAX) + HEADER_ROOM;
    int rc = set_options(socket, common, PR_ARRAY_LEN(common));
    if (rc == 0 && !router && strncmp(o->address, "tcp:", 4) == 0)
        rc = set_options(socket, heartbeat, PR_ARRAY_LEN(heartbeat));
    return rc != 0 || zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &max, sizeof max) == 0 ? rc : PR_EIO;
}

static void explain(const char *what, const char *address, const char *why, char **reterr_text)
{
    *reterr_text = pr_strdup_printf("cannot %s %s: %s", what, address, why);
}

/* ZeroMQ binds to addresses and interfaces, not to names. */
static void bind_address(const char *address, struct pr_buf *out)
{
    static const char tcp[] = "tcp://", local[] = "localhost:";
    struct pr_slice s = pr_slice_str(address), rest = {NULL, 0};
    if (pr_slice_starts(s, pr_slice_str(tcp)))
        rest = pr_slice_from(s, sizeof tcp - 1);
    struct pr_slice host = pr_slice_head(rest, pr_slice_rfind(rest, ':'));
    bool name = host.len > 0 && host.ptr[0] != '[' && host.ptr[0] != '*';
    bool digits = true; /* true for an IPv4 address */
    for (size_t i = 0; i < host.len; i++)
        digits = digits && (pr_is_digit(host.ptr[i]) || host.ptr[i] == '.');
    if (pr_slice_starts(rest, pr_slice_str(local)))
        pr_buf_printf(out, "tcp://127.0.0.1:%.*s", PR_SLICE_ARG(pr_slice_from(rest, sizeof local - 1)));
    else if (name && !digits)
        pr_buf_printf(out, "tcp://*%.*s", PR_SLICE_ARG(pr_slice_from(rest, host.len)));
    else
        pr_buf_add(out, s);
}

/* Binds for the other daemons of this process. The address outside comes after it, because pr_bus_endpoint tells the last one. */
static bool bind_inside(struct pr_bus *b)
{
    if (b->ctx->hub == NULL)
        return true;
    struct pr_buf way = {0};
    pr_bus_hub_bound(b->ctx->hub, b->address);
    pr_bus_hub_way(b->ctx->hub, b->address, &way);
    bool good = zmq_bind(b->socket, pr_buf_cstr(&way)) == 0;
    pr_buf_fini(&way);
    return good;
}

static int do_bind(struct pr_bus *b, const char **reterr_why)
{
    static const char ipc[] = "ipc://";
    const char *path = strncmp(b->address, ipc, sizeof ipc - 1) == 0 ? b->address + sizeof ipc - 1 : NULL;
    /* HANDOVER: a peer that has restarted may take its identity over from its old connection. */
    const struct option o[] = {{ZMQ_ROUTER_MANDATORY, 1}, {ZMQ_ROUTER_HANDOVER, 1}};
    struct pr_buf at = {0};
    bind_address(b->address, &at);
    bool good = set_options(b->socket, o, PR_ARRAY_LEN(o)) == 0 && bind_inside(b) && pr_bus_roles_bind(b) &&
                zmq_bind(b->socket, pr_buf_cstr(&at)) == 0;
    pr_buf_fini(&at);
    if (!good)
        *reterr_why = zmq_strerror(errno);
    if (good && path != NULL && chmod(path, 0660) != 0) {
        *reterr_why = strerrordesc_np(errno);
        good = false;
    }
    return good ? 0 : PR_EIO;
}

/* ZeroMQ gives a connection to the I/O thread that has the fewest, but counts it only once it is made. So the sockets that a
 * process opens at its start would all share one thread. Those for one address have like traffic, and take turns. */
static bool choose_thread(struct pr_bus *b)
{
    uint64_t address = pr_hash(pr_slice_str(b->address), 0);
    unsigned turn = atomic_fetch_add(&b->ctx->connects[address % PR_ARRAY_LEN(b->ctx->connects)], 1);
    uint64_t mask = 1ULL << ((address >> 32) + turn) % (unsigned)zmq_ctx_get(b->ctx->zmq, ZMQ_IO_THREADS);
    return zmq_setsockopt(b->socket, ZMQ_AFFINITY, &mask, sizeof mask) == 0;
}

static int do_connect(struct pr_bus *b, const struct bus_options *o, const char **reterr_why)
{
    /* IMMEDIATE: does not queue messages for a peer that is not connected. */
    const struct option immediate[] = {{ZMQ_IMMEDIATE, 1}};
    struct pr_buf way = {0};
    pr_bus_roles_connect(b);
    pr_bus_hub_way(b->ctx->hub, b->endpoint != NULL ? b->endpoint : b->address, &way);
    bool good = set_options(b->socket, immediate, PR_ARRAY_LEN(immediate)) == 0 && choose_thread(b) &&
                zmq_setsockopt(b->socket, ZMQ_ROUTING_ID, o->identity.ptr, o->identity.len) == 0 &&
                (b->named || zmq_connect(b->socket, pr_buf_cstr(&way)) == 0);
    if (!good)
        *reterr_why = zmq_strerror(errno);
    pr_buf_fini(&way);
    return good ? 0 : PR_EIO;
}

/* Once a handle is open, the socket must be closed through the loop. */
static int watch(struct pr_bus *b, uv_loop_t *loop, const char **reterr_why)
{
    int fd;
    size_t size = sizeof fd;
    *reterr_why = "no descriptor";
    if (zmq_getsockopt(b->socket, ZMQ_FD, &fd, &size) != 0 || uv_poll_init(loop, &b->poll, fd) != 0)
        return PR_EIO;
    b->handles = HANDLES;
    uv_idle_init(loop, &b->idle);
    b->poll.data = b->idle.data = b;
    int rc = pr_bus_guard_start(b, loop);
    if (rc != 0)
        return rc;
    if (b->named)
        pr_bus_look_up(b);
    uv_poll_start(&b->poll, UV_READABLE, pr_bus_on_poll);
    uv_idle_start(&b->idle, pr_bus_on_idle); /* opening the socket may have consumed an edge already */
    return 0;
}

static void discard(struct pr_bus *b)
{
    if (b->handles > 0) {
        pr_bus_close(b, NULL, NULL);
        return;
    }
    pr_bus_guard_free(b);
    if (b->socket != NULL)
        (void)zmq_close(b->socket);
    pr_free(b->endpoint);
    pr_free(b->address);
    pr_free(b);
}

static int prepare(struct pr_bus *b, const struct bus_options *o, const char **reterr_why)
{
    static const char ipc[] = "ipc://";
    const char *path = strncmp(o->address, ipc, sizeof ipc - 1) == 0 ? o->address + sizeof ipc - 1 : NULL;
    if (b->router && path != NULL) {
        int rc = pr_unix_path_prepare(path, reterr_why);
        if (rc != 0)
            return PR_EIO;
    }
    b->socket = zmq_socket(b->ctx->zmq, b->router ? ZMQ_ROUTER : ZMQ_DEALER);
    *reterr_why = zmq_strerror(errno);
    if (b->socket == NULL || set_common(b->socket, o, b->router) != 0)
        return PR_EIO;
    return pr_bus_guard_options(b, o, reterr_why);
}

int pr_bus_open(struct pr_bus_ctx *c, uv_loop_t *loop, const struct bus_options *o, struct pr_bus **ret,
                char **reterr_text)
{
    struct pr_bus *b = pr_new(struct pr_bus);
    const char *why = "";
    b->ctx = c;
    b->router = o->identity.len == 0;
    b->on_msg = o->on_msg;
    b->data = o->data;
    b->shared = o->shared;
    b->address = pr_strdup(o->address);
    b->named = !b->router && pr_bus_has_name(o->address);
    int rc = prepare(b, o, &why);
    if (rc == 0)
        rc = pr_bus_guard_monitor(b);
    if (rc == 0)
        rc = b->router ? do_bind(b, &why) : do_connect(b, o, &why);
    if (rc == 0)
        rc = watch(b, loop, &why);
    if (rc == 0) {
        *ret = b;
        return 0;
    }
    explain(b->router ? "bind" : "connect to", o->address, why, reterr_text);
    discard(b);
    return rc;
}

int pr_bus_bind(struct pr_bus_ctx *c, uv_loop_t *loop, const char *address, pr_bus_recv_fn on_msg, void *data,
                struct pr_bus **ret, char **reterr_text)
{
    const struct bus_options o = {.address = address, .on_msg = on_msg, .data = data};
    return pr_bus_open(c, loop, &o, ret, reterr_text);
}

/* A listener keeps the options that its socket had when it was bound, so the first address stays without keys. */
int pr_bus_bind_secured(struct pr_bus *b, const char *address)
{
    const struct bus_options o = {.address = address};
    const char *why;
    struct pr_buf at = {0};
    pr_assert(b->router && !b->secured);
    int rc = b->ctx->zap == NULL ? PR_EDENIED : pr_bus_guard_options(b, &o, &why);
    b->also_plain = b->secured;
    if (rc == 0)
        rc = b->secured ? pr_bus_guard_monitor(b) : PR_EDENIED;
    if (rc == 0)
        rc = pr_bus_guard_start(b, b->idle.loop);
    bind_address(address, &at);
    if (rc == 0 && zmq_bind(b->socket, pr_buf_cstr(&at)) != 0)
        rc = PR_EIO;
    pr_buf_fini(&at);
    uv_idle_start(&b->idle, pr_bus_on_idle); /* the calls above may have consumed an edge */
    return rc;
}

int pr_bus_connect(struct pr_bus_ctx *c, uv_loop_t *loop, const char *address, struct pr_slice identity,
                   pr_bus_recv_fn on_msg, void *data, struct pr_bus **ret, char **reterr_text)
{
    const struct bus_options o = {.address = address, .identity = identity, .on_msg = on_msg, .data = data};
    pr_assert(identity.len > 0 && identity.len <= PR_BUS_PEER_MAX && identity.ptr[0] != '\0');
    return pr_bus_open(c, loop, &o, ret, reterr_text);
}
