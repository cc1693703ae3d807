/* zap.c - decides which keys are accepted (ZeroMQ RFC 27): one thread per context answers the requests of its sockets.
 *
 * A bound socket puts the roles that it accepts into its ZAP domain, as a decimal mask. A key that is listed for one of
 * them gets a 200 with the user id "KEY ROLE NODE", which ZeroMQ attaches to every message of the connection; all
 * others get a 400. The thread only waits for requests, and ends with the context. */
#include <errno.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/net/bus/bus_internal.h"
#include "common/sys/clock.h"

enum { FRAMES = 7, FRAME_MAX = 255, KEY_BYTES = 32, LOOK_MS = 200 };

struct zap {
    struct pr_bus_ctx *ctx;
    void *socket;
    pthread_t thread;
    atomic_bool ending; /* with a hub, whose context lives on */
};

/* Frames of a request (RFC 27): version, request id, domain, address, routing id, mechanism, credentials. */
enum { Z_VERSION, Z_ID, Z_DOMAIN, Z_ADDRESS, Z_ROUTING, Z_MECHANISM, Z_KEY };

struct request {
    uint8_t bytes[FRAMES][FRAME_MAX + 1];
    size_t len[FRAMES];
    size_t n;
    bool bad;
};

/* False: the context is being terminated. */
static bool receive(struct zap *z, struct request *r)
{
    void *socket = z->socket;
    int more = 1;
    r->n = 0;
    r->bad = false;
    while (more) {
        zmq_msg_t m;
        (void)zmq_msg_init(&m);
        int rc = zmq_msg_recv(&m, socket, 0);
        if (rc < 0) {
            (void)zmq_msg_close(&m);
            if (errno == EINTR || (errno == EAGAIN && !z->ending))
                continue;
            return false;
        }
        size_t len = zmq_msg_size(&m);
        if (r->n < FRAMES && len <= FRAME_MAX) {
            memcpy(r->bytes[r->n], zmq_msg_data(&m), len);
            r->bytes[r->n][len] = '\0';
            r->len[r->n++] = len;
        } else {
            r->bad = true;
        }
        more = zmq_msg_more(&m);
        (void)zmq_msg_close(&m);
    }
    r->bad = r->bad || r->n != FRAMES || !pr_slice_eq_str(pr_slice(r->bytes[Z_VERSION], r->len[Z_VERSION]), "1.0");
    return true;
}

static bool reply(void *socket, const struct request *r, const char *status, const char *text, const char *user)
{
    const char *const parts[] = {status, text, user, ""};
    if (zmq_send(socket, "1.0", 3, ZMQ_SNDMORE) < 0 || zmq_send(socket, r->bytes[Z_ID], r->len[Z_ID], ZMQ_SNDMORE) < 0)
        return false;
    for (size_t i = 0; i < PR_ARRAY_LEN(parts); i++)
        if (zmq_send(socket, parts[i], strlen(parts[i]), i + 1 < PR_ARRAY_LEN(parts) ? ZMQ_SNDMORE : 0) < 0)
            return false;
    return true;
}

static enum pr_bus_refused decide(struct zap *z, const struct request *r, struct pr_allowed *ret)
{
    char key[PR_KEY_TEXT + 1];
    uint32_t roles;
    if (r->bad || pr_parse_u32(pr_slice(r->bytes[Z_DOMAIN], r->len[Z_DOMAIN]), UINT32_MAX, &roles) != 0)
        return PR_BUS_REFUSED_HANDSHAKE;
    if (!pr_slice_eq_str(pr_slice(r->bytes[Z_MECHANISM], r->len[Z_MECHANISM]), "CURVE") || r->len[Z_KEY] != KEY_BYTES ||
        zmq_z85_encode(key, r->bytes[Z_KEY], KEY_BYTES) == NULL)
        return PR_BUS_REFUSED_HANDSHAKE;
    return pr_ctx_admit(z->ctx, key, roles, ret);
}

/* Without the ::ffff: prefix of IPv4 clients, which our IPv6 sockets report. */
static const char *address_of(const struct request *r)
{
    static const char mapped[] = "::ffff:";
    const char *text = r->n > Z_ADDRESS ? (const char *)r->bytes[Z_ADDRESS] : "";
    bool v4 = strncmp(text, mapped, sizeof mapped - 1) == 0 && strchr(text, '.') != NULL;
    return v4 ? text + sizeof mapped - 1 : text;
}

static bool answer(struct zap *z, const struct request *r)
{
    struct pr_allowed who = {0};
    bool starting = pr_clock_now().mono.ms < z->ctx->learned.keys_due_ms;
    enum pr_bus_refused why = decide(z, r, &who);
    if (why == PR_BUS_REFUSED_UNKNOWN_KEY && starting) /* ZeroMQ would not pass a 300 on to the client */
        return reply(z->socket, r, "500", "try again", "");
    if (why == PR_BUS_ADMITTED) {
        char user[PR_KEY_TEXT + PR_KEY_NODE_MAX + 16];
        (void)snprintf(user, sizeof user, "%s %s %s", who.key, pr_role_names[who.role], who.node);
        return reply(z->socket, r, "200", "OK", user);
    }
    pr_ctx_refuse(z->ctx, why, address_of(r), why == PR_BUS_REFUSED_ROLE ? &who : NULL);
    return reply(z->socket, r, "400", "not let in", "");
}

static void *run(void *data)
{
    struct zap *z = data;
    struct request *r = pr_new(struct request);
    while (receive(z, r) && answer(z, r))
        continue;
    pr_free(r);
    (void)zmq_close(z->socket);
    return NULL;
}

int pr_zap_start(struct pr_bus_ctx *c, struct zap **ret)
{
    struct zap *z = pr_new(struct zap);
    int linger = 0, wait_ms = c->hub == NULL ? -1 : LOOK_MS;
    z->ctx = c;
    z->socket = zmq_socket(c->zmq, ZMQ_REP);
    if (z->socket == NULL || zmq_setsockopt(z->socket, ZMQ_LINGER, &linger, sizeof linger) != 0 ||
        zmq_setsockopt(z->socket, ZMQ_RCVTIMEO, &wait_ms, sizeof wait_ms) != 0 ||
        zmq_bind(z->socket, "inproc://zeromq.zap.01") != 0 || pthread_create(&z->thread, NULL, run, z) != 0) {
        if (z->socket != NULL)
            (void)zmq_close(z->socket);
        pr_free(z);
        return PR_EIO;
    }
    *ret = z;
    return 0;
}

void pr_zap_join(struct zap *z)
{
    if (z == NULL)
        return;
    z->ending = true;
    (void)pthread_join(z->thread, NULL);
    pr_free(z);
}
