/* Connections are spread over the I/O threads, on both sides. */
#include <glob.h>
#include <stdlib.h>

#include "common/net/bus/bus.h"
#include "common/sys/file.h"
#include "loop.h"

enum { THREADS = 3, LANES = 6, ROUNDS = 50 };

static void on_msg(void *data, struct pr_bus *bus, struct pr_bus_msg *m)
{
    (void)bus;
    ++*(unsigned *)data;
    pr_bus_msg_free(m);
}

/* ZeroMQ's I/O threads that have been woken at least so often. */
static unsigned count_used_threads(unsigned times)
{
    static const char field[] = "\nvoluntary_ctxt_switches:\t";
    unsigned n = 0;
    glob_t found;
    assert_int_equal(glob("/proc/self/task/*/status", 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct pr_buf status = {0};
        assert_int_equal(pr_file_read(found.gl_pathv[i], 1 << 16, &status), 0);
        const char *text = pr_buf_cstr(&status);
        struct pr_slice rest = pr_slice_str(strstr(text, field) + strlen(field));
        uint64_t switches = 0;
        assert_int_equal(pr_parse_u64(pr_slice_cut(rest, '\n', &rest), UINT64_MAX, &switches), 0);
        n += strstr(text, "ZMQbg/IO") != NULL && switches >= times;
        pr_buf_fini(&status);
    }
    globfree(&found);
    return n;
}

static void exchange(struct test_loop *loop, struct pr_bus *lane, const unsigned *received)
{
    unsigned before = *received;
    RUN_UNTIL(loop, pr_bus_send(lane, PR_SLICE_LIT(""), PR_SLICE_LIT("h"), NULL) == 0);
    RUN_UNTIL(loop, *received > before);
}

static void check_threads(unsigned server_threads, unsigned client_threads, bool at_once)
{
    struct pr_bus_ctx *server = pr_bus_ctx_new(server_threads), *client = pr_bus_ctx_new(client_threads);
    struct pr_bus *router, *lanes[LANES];
    struct test_loop loop;
    char address[64], *text = NULL;
    unsigned received = 0;
    loop_start(&loop);
    assert_int_equal(pr_bus_bind(server, &loop.uv, "tcp://127.0.0.1:*", on_msg, &received, &router, &text), 0);
    assert_true(pr_bus_endpoint(router, address, sizeof address));
    for (unsigned i = 0; i < LANES; i++) {
        const char id = (char)('a' + i);
        assert_int_equal(pr_bus_connect(client, &loop.uv, address, pr_slice(&id, 1), on_msg, NULL, &lanes[i], &text),
                         0);
        if (!at_once)
            exchange(&loop, lanes[i], &received);
    }
    for (unsigned i = 0; i < LANES * ROUNDS; i++)
        exchange(&loop, lanes[i % LANES], &received);
    assert_int_equal(count_used_threads(ROUNDS / 2), server_threads + client_threads);
    for (unsigned i = 0; i < LANES; i++)
        pr_bus_close(lanes[i], NULL, NULL);
    pr_bus_close(router, NULL, NULL);
    loop_end(&loop);
    pr_bus_ctx_free(client);
    pr_bus_ctx_free(server);
}

static void test_sockets_that_connect_at_once(void **state)
{
    (void)state;
    check_threads(1, THREADS, true);
}

static void test_accepted_connections(void **state)
{
    (void)state;
    check_threads(THREADS, 1, false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_sockets_that_connect_at_once),
                                       cmocka_unit_test(test_accepted_connections)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
