/* "::" is all addresses, whatever the machine has: what listens there takes IPv4 too, and where the kernel knows no IPv6 it is 0.0.0.0. */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/http/listen.h"
#include "common/net/listener.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/net.h"

enum { WAIT_MS = 20000 };

static char any_host[] = "::", v4_host[] = "127.0.0.1";

static void reach(char *host, uint16_t port)
{
    const struct pr_hostport to = {host, port, NULL};
    const char *why = "";
    assert_int_not_equal(port, 0);
    if (cli_probe(&to, WAIT_MS, &why) != PR_OK)
        fail_msg("%s: %s", host, why);
}

static void on_accept(void *data, uv_stream_t *server)
{
    (void)data;
    (void)server;
}

/* Each of the three ways to listen, reached by IPv4 and by the address as it is configured. */
static void test_listen(void **state)
{
    (void)state;
    const struct pr_hostport any = {any_host, 0, NULL};
    const char *why = "";
    int fd = -1;
    if (pr_http_listen_tcp(any_host, 0, &fd, &why) != 0)
        fail_msg("%s", why);
    reach(v4_host, pr_http_listen_port(fd));
    reach(any_host, pr_http_listen_port(fd));
    (void)close(fd);

    fd = cli_listen(&any);
    assert_true(fd >= 0);
    reach(v4_host, pr_http_listen_port(fd));
    (void)close(fd);

    uv_loop_t loop;
    struct pr_listener *l = NULL;
    char *text = NULL;
    assert_int_equal(uv_loop_init(&loop), 0);
    if (pr_listener_open(&loop, &any, on_accept, NULL, &l, &text) != 0)
        fail_msg("%s", text);
    reach(v4_host, pr_listener_port(l));
    pr_listener_close(l, NULL, NULL);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
}

/* As if the kernel had been started with ipv6.disable=1. */
static void forget_ipv6(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_socket, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[0])),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_INET6, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EAFNOSUPPORT),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog program = {PR_ARRAY_LEN(code), code};
    if (prctl(PR_GET_SECCOMP) < 0)
        skip(); /* qemu-user has no seccomp */
    assert_int_equal(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
    assert_int_equal(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program), 0);
    assert_int_equal(socket(AF_INET6, SOCK_STREAM, 0), -1);
}

static void test_without_ipv6(void **state)
{
    forget_ipv6();
    test_listen(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_listen), cmocka_unit_test(test_without_ipv6)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
