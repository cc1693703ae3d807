/* Secured sockets: accepted and refused keys and their counts, lanes that connect when their key is listed, keys that
 * change at runtime, floods and oversized frames. Real CURVE over loopback. */
#include "loop.h"
#include <arpa/inet.h>
#include <unistd.h>
#include <zmq.h>

#include "common/base/alloc.h"
#include "secure.h"

struct server {
    struct test_loop loop;
    struct pr_bus_ctx *ctx;
    struct pr_bus *router;
    struct pr_key_pair keys, ingress;
    char address[128];
    unsigned n, lanes;
    enum pr_role last_role;
    char last_node[PR_KEY_NODE_MAX + 1];
    struct pr_buf last_header;
    uint64_t reports;
    bool answer;
};

static const char listen_address[] = "tcp://127.0.0.1:*";

static void on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *m)
{
    struct server *s = data;
    struct pr_slice node;
    s->n++;
    assert_false(pr_slice_eq_str(pr_bus_msg_header(m), "giant"));
    assert_true(pr_bus_msg_sender(m, &s->last_role, &node));
    (void)snprintf(s->last_node, sizeof s->last_node, "%.*s", PR_SLICE_ARG(node));
    pr_buf_clear(&s->last_header);
    pr_buf_add(&s->last_header, pr_bus_msg_header(m));
    if (s->answer)
        assert_int_equal(pr_bus_send(bus, pr_bus_msg_peer(m), PR_SLICE_LIT("answer"), NULL), 0);
    pr_bus_msg_free(m);
}

static void on_refused(void *data, const struct pr_bus_refusal *r)
{
    struct server *s = data;
    assert_true(r->why != PR_BUS_ADMITTED && r->why < PR_BUS_REFUSED_NR);
    assert_non_null(r->where);
    (void)__atomic_add_fetch(&s->reports, 1, __ATOMIC_RELAXED);
}

/* With one ingress let in, and the role of schedulers known, but not for this socket. */
static struct pr_security *server_security(const struct server *s)
{
    struct pr_security *sec = security_of(&s->keys);
    pr_security_endpoint(sec, listen_address, s->keys.public_key, ROLES_LANES);
    allow(sec, &s->ingress);
    return sec;
}

static void start_with(struct server *s, struct pr_security *sec)
{
    char *text = NULL;
    loop_start(&s->loop);
    s->ctx = pr_bus_ctx_new(1);
    pr_bus_ctx_watch(s->ctx, on_refused, s);
    assert_int_equal(pr_bus_ctx_secure(s->ctx, sec), 0);
    if (pr_bus_bind(s->ctx, &s->loop.uv, listen_address, on_message, s, &s->router, &text) != 0)
        fail_msg("%s", text);
    assert_true(pr_bus_endpoint(s->router, s->address, sizeof s->address));
}

static void make_server(struct server *s)
{
    *s = (struct server){.keys = make_keys(PR_ROLE_SCHEDULER, "q1"), .ingress = make_keys(PR_ROLE_INGRESS, "edge-1")};
}

static void start(struct server *s)
{
    make_server(s);
    start_with(s, server_security(s));
}

static void on_closed(void *data)
{
    *(bool *)data = true;
}

static void close_bus(struct server *s, struct pr_bus *b)
{
    bool closed = false;
    pr_bus_close(b, on_closed, &closed);
    RUN_UNTIL(&s->loop, closed);
}

static void end(struct server *s)
{
    close_bus(s, s->router);
    loop_end(&s->loop);
    pr_bus_ctx_free(s->ctx);
    pr_buf_fini(&s->last_header);
}

static uint64_t refused(const struct server *s, enum pr_bus_refused why)
{
    uint64_t counts[PR_BUS_REFUSED_NR];
    pr_bus_ctx_refused(s->ctx, counts);
    return counts[why];
}

/* --- a lane of ours --- */

struct lane {
    struct pr_bus_ctx *ctx;
    struct pr_bus *bus;
    unsigned answers, losses;
};

static void on_lost(void *data, struct pr_bus *bus)
{
    struct lane *l = data;
    (void)bus;
    l->losses++;
}

static void on_answer(void *data, struct pr_bus *bus, struct pr_bus_msg *m)
{
    struct lane *l = data;
    (void)bus;
    l->answers++;
    pr_bus_msg_free(m);
}

static struct pr_security *lane_security(const char *address, const char *server_key, const struct pr_key_pair *own)
{
    struct pr_security *sec = security_of(own);
    pr_security_endpoint(sec, address, server_key, ROLES_LANES);
    return sec;
}

static void open_lane(struct server *s, struct lane *l, const struct pr_key_pair *own, const char *server_key)
{
    char *text = NULL, name[16];
    *l = (struct lane){.ctx = pr_bus_ctx_new(1)};
    pr_bus_ctx_on_lost(l->ctx, on_lost);
    assert_int_equal(pr_bus_ctx_secure(l->ctx, lane_security(s->address, server_key, own)), 0);
    (void)snprintf(name, sizeof name, "lane-%u", s->lanes++);
    if (pr_bus_connect(l->ctx, &s->loop.uv, s->address, pr_slice_str(name), on_answer, l, &l->bus, &text) != 0)
        fail_msg("%s", text);
}

static void close_lane(struct server *s, struct lane *l)
{
    close_bus(s, l->bus);
    pr_bus_ctx_free(l->ctx);
}

static int say(struct lane *l, const char *text)
{
    return pr_bus_send(l->bus, (struct pr_slice){0}, pr_slice_str(text), NULL);
}

static bool heard(const struct server *s, const char *text)
{
    return pr_slice_eq_str(pr_buf_slice(&s->last_header), text);
}

static void test_right_key(void **state)
{
    (void)state;
    struct server s;
    struct lane l;
    start(&s);
    s.answer = true;
    open_lane(&s, &l, &s.ingress, s.keys.public_key);
    RUN_UNTIL(&s.loop, say(&l, "hello") == 0);
    RUN_UNTIL(&s.loop, l.answers == 1);
    assert_int_equal(s.last_role, PR_ROLE_INGRESS);
    assert_string_equal(s.last_node, "edge-1");
    for (unsigned i = 1; i < PR_BUS_REFUSED_NR; i++)
        assert_int_equal(refused(&s, (enum pr_bus_refused)i), 0);
    close_lane(&s, &l);
    end(&s);
}

/* A scheduler that passes a lane's message on names the lane's key in its routing id. */
static void test_passed_on(void **state)
{
    (void)state;
    struct server s;
    const struct pr_key_pair peer = make_keys(PR_ROLE_SCHEDULER, "q2"), unlisted = make_keys(PR_ROLE_DELIVERER, "out-9"),
                             listed = make_keys(PR_ROLE_DELIVERER, "out-1");
    make_server(&s);
    struct pr_security *sec = server_security(&s);
    pr_security_endpoint(sec, listen_address, s.keys.public_key, ROLES_LANES | ROLES_PEERS);
    allow(sec, &peer);
    allow(sec, &listed);
    start_with(&s, sec);
    const struct {
        const struct pr_key_pair *by, *of;
        const char *counts_as; /* NULL: refused */
    } rows[] = {{&peer, &s.ingress, "edge-1"}, {&peer, &unlisted, NULL}, {&peer, &peer, NULL}, {&listed, &s.ingress, "out-1"}};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct lane l = {.ctx = pr_bus_ctx_new(1)};
        char *text = NULL, id[PR_BUS_PEER_MAX];
        uint64_t before = refused(&s, PR_BUS_REFUSED_UNKNOWN_KEY), n = s.n;
        (void)snprintf(id, sizeof id, "for:%s%u", rows[i].of->public_key, (unsigned)i % 10);
        assert_int_equal(pr_bus_ctx_secure(l.ctx, lane_security(s.address, s.keys.public_key, rows[i].by)), 0);
        assert_int_equal(pr_bus_connect(l.ctx, &s.loop.uv, s.address, pr_slice_str(id), on_answer, &l, &l.bus, &text), 0);
        RUN_UNTIL(&s.loop, say(&l, "hello") == 0);
        RUN_UNTIL(&s.loop, s.n > n || refused(&s, PR_BUS_REFUSED_UNKNOWN_KEY) > before);
        assert_int_equal(s.n - n, rows[i].counts_as != NULL);
        if (rows[i].counts_as != NULL)
            assert_string_equal(s.last_node, rows[i].counts_as);
        close_lane(&s, &l);
    }
    end(&s);
}

/* --- strangers: plain sockets of ZeroMQ --- */

enum mechanism { M_NULL, M_PLAIN, M_CURVE };

static const struct {
    const char *name;
    enum mechanism mechanism;
    bool listed, scheduler, wrong_server;
    enum pr_bus_refused want;
} matrix[] = {
    {"no security", M_NULL, .want = PR_BUS_REFUSED_HANDSHAKE},
    {"name and password", M_PLAIN, .want = PR_BUS_REFUSED_HANDSHAKE},
    {"unknown key", M_CURVE, .want = PR_BUS_REFUSED_UNKNOWN_KEY},
    {"key of another role", M_CURVE, .listed = true, .scheduler = true, .want = PR_BUS_REFUSED_ROLE},
    {"key of another server", M_CURVE, .listed = true, .wrong_server = true, .want = PR_BUS_REFUSED_HANDSHAKE},
};

static void set_stranger(void *socket, const struct server *s, size_t row, const struct pr_key_pair *own)
{
    const struct pr_key_pair other = make_keys(PR_ROLE_SCHEDULER, "elsewhere");
    if (matrix[row].mechanism == M_PLAIN) {
        assert_int_equal(zmq_setsockopt(socket, ZMQ_PLAIN_USERNAME, "edge-1", 6), 0);
        assert_int_equal(zmq_setsockopt(socket, ZMQ_PLAIN_PASSWORD, "secret", 6), 0);
    }
    if (matrix[row].mechanism == M_CURVE) {
        const char *server = matrix[row].wrong_server ? other.public_key : s->keys.public_key;
        assert_int_equal(zmq_setsockopt(socket, ZMQ_CURVE_SERVERKEY, server, PR_KEY_TEXT), 0);
        assert_int_equal(zmq_setsockopt(socket, ZMQ_CURVE_PUBLICKEY, own->public_key, PR_KEY_TEXT), 0);
        assert_int_equal(zmq_setsockopt(socket, ZMQ_CURVE_SECRETKEY, own->secret_key, PR_KEY_TEXT), 0);
    }
}

/* A stranger that reads our greeting before it has sent its own hangs up unnoticed, and libzmq does not try again. */
static bool counted(const struct server *s, enum pr_bus_refused why, void *stranger, uint64_t *again_ms)
{
    if (pr_clock_now().mono.ms >= *again_ms) {
        (void)zmq_disconnect(stranger, s->address);
        assert_int_equal(zmq_connect(stranger, s->address), 0);
        (void)zmq_send(stranger, "let me in", 9, ZMQ_DONTWAIT); /* stored until there is a connection */
        *again_ms = pr_clock_now().mono.ms + 1000;
    }
    return refused(s, why) > 0 && __atomic_load_n(&s->reports, __ATOMIC_RELAXED) > 0;
}

static void test_refusals(void **state)
{
    (void)state;
    for (size_t row = 0; row < PR_ARRAY_LEN(matrix); row++) {
        struct server s;
        make_server(&s);
        struct pr_key_pair stranger = make_keys(matrix[row].scheduler ? PR_ROLE_SCHEDULER : PR_ROLE_INGRESS, "stranger");
        struct pr_security *sec = server_security(&s);
        if (matrix[row].listed)
            allow(sec, &stranger);
        start_with(&s, sec);
        void *zmq = zmq_ctx_new(), *socket = zmq_socket(zmq, ZMQ_DEALER);
        int linger = 0;
        (void)zmq_setsockopt(socket, ZMQ_LINGER, &linger, sizeof linger);
        set_stranger(socket, &s, row, &stranger);
        print_message("%s\n", matrix[row].name);
        uint64_t again_ms = 0;
        RUN_UNTIL(&s.loop, counted(&s, matrix[row].want, socket, &again_ms));
        /* An accepted lane is served meanwhile; the refused one never is. */
        struct lane l;
        open_lane(&s, &l, &s.ingress, s.keys.public_key);
        RUN_UNTIL(&s.loop, say(&l, "fine") == 0);
        RUN_UNTIL(&s.loop, s.n > 0);
        assert_true(heard(&s, "fine"));
        assert_int_equal(s.n, 1);
        close_lane(&s, &l);
        (void)zmq_close(socket);
        (void)zmq_ctx_term(zmq);
        end(&s);
    }
}

static uint64_t refused_by_node(const struct lane *l)
{
    uint64_t counts[PR_BUS_REFUSED_NR];
    pr_bus_ctx_refused(l->ctx, counts);
    return counts[PR_BUS_REFUSED_BY_NODE];
}

/* Sends the first bytes of a greeting (ZeroMQ RFC 23), and returns when the server has closed the connection. */
static void greet(const struct server *s, const char *mechanism, size_t bytes)
{
    char text[64] = {'\xff', [9] = '\x7f', 3}, answer[128];
    uint64_t port;
    assert_int_equal(pr_parse_u64(pr_slice_str(strrchr(s->address, ':') + 1), UINT16_MAX, &port), 0);
    const struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_port = htons((uint16_t)port)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    memcpy(text + 12, mechanism, strlen(mechanism));
    assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(write(fd, text, bytes), bytes);
    (void)shutdown(fd, SHUT_WR);
    while (read(fd, answer, sizeof answer) > 0)
        continue;
    close(fd);
}

static void test_hang_up_is_no_refusal(void **state)
{
    (void)state;
    struct server s;
    start(&s);
    greet(&s, "CURVE", 0);
    greet(&s, "CURVE", 11);
    greet(&s, "CURVE", 64);
    greet(&s, "NULL", 64);
    RUN_UNTIL(&s.loop, refused(&s, PR_BUS_REFUSED_HANDSHAKE) > 0);
    assert_int_equal(refused(&s, PR_BUS_REFUSED_HANDSHAKE), 1);
    end(&s);
}

static void test_lane_without_keys(void **state)
{
    (void)state;
    struct server s;
    struct lane l = {.ctx = pr_bus_ctx_new(1)};
    char *text = NULL;
    start(&s);
    assert_int_equal(pr_bus_connect(l.ctx, &s.loop.uv, s.address, PR_SLICE_LIT("plain"), on_answer, &l, &l.bus, &text), 0);
    /* Each handshake is reported by the side that read the other's greeting first, and there is always another. */
    RUN_UNTIL(&s.loop, refused(&s, PR_BUS_REFUSED_HANDSHAKE) + refused_by_node(&l) >= 3);
    assert_int_equal(say(&l, "let me in"), PR_EUNAVAIL);
    close_lane(&s, &l);
    end(&s);
}

static void test_unknown_endpoint(void **state)
{
    (void)state;
    struct server s;
    struct pr_bus *b = NULL;
    char *text = NULL;
    start(&s);
    assert_int_equal(
        pr_bus_connect(s.ctx, &s.loop.uv, "tcp://127.0.0.1:1", PR_SLICE_LIT("x"), on_message, &s, &b, &text), PR_EDENIED);
    assert_non_null(text);
    pr_free(text);
    text = NULL;
    assert_int_equal(pr_bus_bind(s.ctx, &s.loop.uv, "tcp://127.0.0.1:0", on_message, &s, &b, &text), PR_EDENIED);
    pr_free(text);
    end(&s);
}

/* --- keys that come and go --- */

/* libzmq alone would not repeat the handshake. */
static void test_lane_comes_when_its_key_is_listed(void **state)
{
    (void)state;
    struct server s;
    struct lane l;
    start(&s);
    struct pr_key_pair late = make_keys(PR_ROLE_DELIVERER, "out-1");
    open_lane(&s, &l, &late, s.keys.public_key);
    RUN_UNTIL(&s.loop, refused(&s, PR_BUS_REFUSED_UNKNOWN_KEY) > 0);
    assert_int_equal(say(&l, "too early"), PR_EUNAVAIL);
    struct pr_security *sec = server_security(&s);
    allow(sec, &late);
    assert_int_equal(pr_bus_ctx_secure(s.ctx, sec), 0);
    RUN_UNTIL(&s.loop, say(&l, "now") == 0);
    RUN_UNTIL(&s.loop, s.n == 1);
    assert_string_equal(s.last_node, "out-1");
    close_lane(&s, &l);
    end(&s);
}

static void test_rotation(void **state)
{
    (void)state;
    struct server s;
    struct lane l, left_behind;
    start(&s);
    open_lane(&s, &l, &s.ingress, s.keys.public_key);
    open_lane(&s, &left_behind, &s.ingress, s.keys.public_key);
    RUN_UNTIL(&s.loop, say(&l, "old key") == 0);
    RUN_UNTIL(&s.loop, say(&left_behind, "old key") == 0);
    RUN_UNTIL(&s.loop, s.n == 2);
    /* 1. Both keys are listed. */
    struct pr_key_pair fresh = make_keys(PR_ROLE_INGRESS, "edge-1b");
    struct pr_security *sec = server_security(&s);
    allow(sec, &fresh);
    assert_int_equal(pr_bus_ctx_secure(s.ctx, sec), 0);
    assert_int_equal(say(&l, "still heard"), 0);
    RUN_UNTIL(&s.loop, heard(&s, "still heard"));
    /* 2. The lane gets its new one, and connects with it. */
    assert_int_equal(pr_bus_ctx_secure(l.ctx, lane_security(s.address, s.keys.public_key, &fresh)), 0);
    RUN_UNTIL(&s.loop, (say(&l, "new key"), heard(&s, "new key") && strcmp(s.last_node, "edge-1b") == 0));
    /* 3. The old key is removed from the list: frames from its connection are dropped. */
    struct pr_key_pair gone = s.ingress;
    s.ingress = fresh;
    assert_int_equal(pr_bus_ctx_secure(s.ctx, server_security(&s)), 0);
    unsigned before = s.n;
    assert_int_equal(say(&left_behind, "revoked"), 0);
    RUN_UNTIL(&s.loop, refused(&s, PR_BUS_REFUSED_REVOKED) == 1);
    RUN_UNTIL(&s.loop, say(&l, "heard") == 0);
    RUN_UNTIL(&s.loop, heard(&s, "heard"));
    assert_true(s.n > before);
    pr_key_pair_clear(&gone);
    close_lane(&s, &l);
    close_lane(&s, &left_behind);
    end(&s);
}

/* A lane that has the node's new key in its table connects. */
static void test_key_of_the_node_changes(void **state)
{
    (void)state;
    struct server s;
    struct lane l;
    start(&s);
    struct pr_key_pair wrong = make_keys(PR_ROLE_SCHEDULER, "q1");
    open_lane(&s, &l, &s.ingress, wrong.public_key);
    RUN_UNTIL(&s.loop, refused(&s, PR_BUS_REFUSED_HANDSHAKE) > 0 && refused_by_node(&l) > 0);
    assert_int_equal(pr_bus_ctx_secure(l.ctx, lane_security(s.address, s.keys.public_key, &s.ingress)), 0);
    RUN_UNTIL(&s.loop, say(&l, "found") == 0);
    RUN_UNTIL(&s.loop, s.n == 1);
    close_lane(&s, &l);
    end(&s);
}

/* Schedulers that join later are accepted in addition to the list. */
static void test_later_peers(void **state)
{
    (void)state;
    struct server s;
    struct pr_allowed a;
    start(&s);
    struct pr_key_pair joined = make_keys(PR_ROLE_INGRESS, "joined");
    struct lane l;
    a = allowed(&joined);
    pr_bus_ctx_peers(s.ctx, &a, 1);
    open_lane(&s, &l, &joined, s.keys.public_key);
    RUN_UNTIL(&s.loop, say(&l, "here") == 0);
    RUN_UNTIL(&s.loop, s.n == 1);
    pr_bus_ctx_peers(s.ctx, NULL, 0);
    assert_int_equal(say(&l, "and gone"), 0);
    RUN_UNTIL(&s.loop, refused(&s, PR_BUS_REFUSED_REVOKED) == 1);
    assert_int_equal(s.n, 1);
    close_lane(&s, &l);
    end(&s);
}

/* --- too much --- */

static void test_flood(void **state)
{
    (void)state;
    enum { LIMIT = 50, SENT = 3000 };
    struct server s;
    struct lane l;
    struct pr_bus_counts counts;
    make_server(&s);
    struct pr_security *sec = server_security(&s);
    sec->frames_per_s = LIMIT;
    start_with(&s, sec);
    open_lane(&s, &l, &s.ingress, s.keys.public_key);
    RUN_UNTIL(&s.loop, say(&l, "first") == 0);
    for (unsigned i = 1; i < SENT; i++)
        assert_int_equal(say(&l, "more"), 0);
    RUN_UNTIL(&s.loop, s.n + refused(&s, PR_BUS_REFUSED_FLOOD) == SENT);
    pr_bus_count(s.router, &counts);
    assert_int_equal(counts.received, s.n);
    assert_int_equal(counts.dropped, SENT - s.n);
    assert_true(s.n >= LIMIT);
    assert_true(counts.dropped > 0);
    /* The bucket fills again. */
    unsigned before = s.n;
    RUN_UNTIL(&s.loop, (say(&l, "later"), s.n > before));
    close_lane(&s, &l);
    end(&s);
}

static void test_giant_frame(void **state)
{
    (void)state;
    struct server s;
    struct lane giant, other;
    struct pr_key_pair second;
    make_server(&s);
    second = make_keys(PR_ROLE_DELIVERER, "out-1");
    struct pr_security *sec = server_security(&s);
    allow(sec, &second);
    start_with(&s, sec);
    open_lane(&s, &giant, &s.ingress, s.keys.public_key);
    open_lane(&s, &other, &second, s.keys.public_key);
    RUN_UNTIL(&s.loop, say(&giant, "small") == 0);
    RUN_UNTIL(&s.loop, s.n == 1);
    struct pr_buf payload = {0};
    size_t size = PR_BUS_MSG_MAX + 1024 * 1024;
    memset(pr_buf_reserve(&payload, size), 'x', size);
    payload.len = size;
    assert_int_equal(pr_bus_send(giant.bus, (struct pr_slice){0}, PR_SLICE_LIT("giant"), &payload), 0);
    /* Its connection is cut (and made again); nothing of it arrives. */
    RUN_UNTIL(&s.loop, giant.losses > 0);
    RUN_UNTIL(&s.loop, say(&other, "other") == 0);
    RUN_UNTIL(&s.loop, heard(&s, "other"));
    RUN_UNTIL(&s.loop, (say(&giant, "again"), heard(&s, "again")));
    close_lane(&s, &giant);
    close_lane(&s, &other);
    end(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_right_key),
        cmocka_unit_test(test_passed_on),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_hang_up_is_no_refusal),
        cmocka_unit_test(test_lane_without_keys),
        cmocka_unit_test(test_unknown_endpoint),
        cmocka_unit_test(test_lane_comes_when_its_key_is_listed),
        cmocka_unit_test(test_rotation),
        cmocka_unit_test(test_key_of_the_node_changes),
        cmocka_unit_test(test_later_peers),
        cmocka_unit_test(test_flood),
        cmocka_unit_test(test_giant_frame),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
