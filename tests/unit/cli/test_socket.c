/* The blocking socket: data, the deadline, and the end of the stream. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/socket.h>
#include <unistd.h>

#include "common/net/client/socket.h"
#include "common/sys/clock.h"

static void test_exchange(void **state)
{
    struct pr_buf in = {0};
    const char *why = "";
    int fds[2];
    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    uint64_t deadline_ms = pr_clock_now().mono.ms + 5;
    assert_int_equal(pr_socket_receive(fds[0], &in, deadline_ms, &why), PR_ETIMEOUT);
    assert_true(pr_clock_now().mono.ms >= deadline_ms);
    assert_string_equal(why, "no answer in time");
    assert_int_equal(pr_socket_send(fds[1], PR_SLICE_LIT("hello"), UINT64_MAX, &why), 0);
    assert_int_equal(pr_socket_receive(fds[0], &in, 0, &why), 0); /* what has come is read, however late */
    assert_string_equal(pr_buf_cstr(&in), "hello");
    int rc = 0;
    while (rc == 0) /* until the kernel's buffer is full */
        rc = pr_socket_send(fds[0], pr_buf_slice(&in), 0, &why);
    assert_int_equal(rc, PR_ETIMEOUT);
    (void)close(fds[1]);
    assert_int_equal(pr_socket_receive(fds[0], &in, UINT64_MAX, &why), PR_ECLOSED);
    assert_int_equal(pr_socket_send(fds[0], PR_SLICE_LIT("x"), UINT64_MAX, &why), PR_ECLOSED);
    (void)close(fds[0]);
    pr_buf_fini(&in);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_exchange)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
