/* Many handshakes in one loop take turns. */
#include <unistd.h>

#include "peer.h"
#include "certs.h"

enum { PAIRS = 200, STEPS_PER_TURN = 32 };

struct crowd {
    struct test_loop loop;
    struct cert cert;
    struct pr_tls_ctx *server_ctx, *client_ctx;
    struct peer servers[PAIRS], clients[PAIRS];
};

static int setup(void **state)
{
    struct crowd *c = *state = pr_new(struct crowd);
    char *text = NULL;
    (void)signal(SIGPIPE, SIG_IGN);
    loop_start(&c->loop);
    cert_make(&c->cert, "mx.example", NULL, NULL, 1);
    assert_int_equal(pr_tls_server_new(c->cert.cert_pem, c->cert.key_pem, &c->server_ctx, &text), 0);
    assert_int_equal(pr_tls_client_new(false, NULL, &c->client_ctx, &text), 0);
    for (size_t i = 0; i < PAIRS; i++) {
        int fds[2];
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
        c->servers[i].s = pr_stream_adopt(&c->loop.uv, fds[0], &peer_ops, &c->servers[i]);
        c->clients[i].s = pr_stream_adopt(&c->loop.uv, fds[1], &peer_ops, &c->clients[i]);
    }
    return 0;
}

static int teardown(void **state)
{
    struct crowd *c = *state;
    for (size_t i = 0; i < PAIRS; i++) {
        peer_close(&c->servers[i], 0);
        peer_close(&c->clients[i], 0);
    }
    assert_int_equal(pr_stream_handshakes_waiting(&c->loop.uv), 0);
    loop_end(&c->loop);
    for (size_t i = 0; i < PAIRS; i++)
        pr_buf_fini(&c->servers[i].got);
    pr_tls_unref(c->server_ctx);
    pr_tls_unref(c->client_ctx);
    cert_free(&c->cert);
    pr_free(c);
    return 0;
}

static void turn(struct crowd *c)
{
    (void)uv_run(&c->loop.uv, UV_RUN_NOWAIT);
}

static void start_all(struct crowd *c)
{
    for (size_t i = 0; i < PAIRS; i++) {
        pr_stream_start_tls(c->servers[i].s, c->server_ctx, true, NULL);
        pr_stream_start_tls(c->clients[i].s, c->client_ctx, false, NULL);
    }
}

static size_t count_ready(const struct crowd *c)
{
    size_t n = 0;
    for (size_t i = 0; i < PAIRS; i++)
        n += (size_t)c->servers[i].tls_ok + c->clients[i].tls_ok;
    return n;
}

static bool any_server_is_ready(const struct crowd *c)
{
    for (size_t i = 0; i < PAIRS; i++)
        if (c->servers[i].tls_ok)
            return true;
    return false;
}

static size_t count_heard(const struct crowd *c)
{
    size_t n = 0;
    for (size_t i = 0; i < PAIRS; i++)
        n += c->servers[i].got.len > 0;
    return n;
}

static void test_a_turn_has_few_steps_and_all_end(void **state)
{
    struct crowd *c = *state;
    start_all(c);
    for (size_t i = 0; i < PAIRS; i++)
        WRITE(&c->clients[i], "EHLO a\r\n");
    for (size_t turns = 0; count_heard(c) < PAIRS; turns++) {
        size_t before = count_ready(c);
        assert_true(turns < PAIRS);
        turn(c);
        assert_in_range(count_ready(c) - before, 0, STEPS_PER_TURN);
    }
    for (size_t i = 0; i < PAIRS; i++)
        assert_true(GOT(&c->servers[i], "EHLO a\r\n"));
    assert_int_equal(pr_stream_handshakes_waiting(&c->loop.uv), 0);
}

/* Each server has its ClientHello before any has answered. */
static void test_those_that_have_begun_go_first(void **state)
{
    struct crowd *c = *state;
    for (size_t i = 0; i < PAIRS; i++) {
        pr_stream_pause(c->servers[i].s);
        pr_stream_start_tls(c->clients[i].s, c->client_ctx, false, NULL);
    }
    turn(c);
    RUN_UNTIL(&c->loop, pr_stream_handshakes_waiting(&c->loop.uv) == 0);
    for (size_t i = 0; i < PAIRS; i++)
        pr_stream_start_tls(c->servers[i].s, c->server_ctx, true, NULL);
    RUN_UNTIL(&c->loop, any_server_is_ready(c));
    assert_in_range(count_ready(c), 2, PAIRS / 2);
    RUN_UNTIL(&c->loop, count_ready(c) == 2 * PAIRS);
}

static void test_who_waits_knows_how_long_and_may_close(void **state)
{
    struct crowd *c = *state;
    start_all(c);
    turn(c);
    (void)usleep(3000);
    assert_int_equal(pr_stream_tls_waited_ms(c->clients[0].s), 0);
    uint64_t waited = pr_stream_tls_waited_ms(c->clients[PAIRS - 1].s);
    size_t waiting = pr_stream_handshakes_waiting(&c->loop.uv);
    assert_true(waited > 0);
    peer_close(&c->clients[PAIRS - 2], 0);
    assert_int_equal(pr_stream_handshakes_waiting(&c->loop.uv), waiting - 1);
    RUN_UNTIL(&c->loop, count_ready(c) == 2 * (PAIRS - 1));
    assert_true(pr_stream_tls_waited_ms(c->clients[PAIRS - 1].s) >= waited);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_turn_has_few_steps_and_all_end, setup, teardown),
        cmocka_unit_test_setup_teardown(test_those_that_have_begun_go_first, setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_waits_knows_how_long_and_may_close, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
