/* Calls to a server that follows a script: answers that are whole, chunked, cut off, late, and not HTTP at all. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/net/client/call.h"
#include "common/sys/clock.h"

enum { PATIENCE_MS = 60000, NOBODY = 65534 };

struct server {
    const char *reply; /* NULL: it stays silent */
    int listener;
    struct pr_buf request;
};

static void *serve(void *data)
{
    struct server *s = data;
    const char *why;
    int fd = accept4(s->listener, NULL, NULL, SOCK_CLOEXEC);
    int rc = fd < 0 ? PR_ECLOSED : pr_socket_receive(fd, &s->request, UINT64_MAX, &why);
    if (rc == 0 && s->reply != NULL) {
        (void)!pr_socket_send(fd, pr_slice_str(s->reply), UINT64_MAX, &why);
        (void)shutdown(fd, SHUT_WR);
    }
    while (rc == 0)
        rc = pr_socket_receive(fd, &s->request, UINT64_MAX, &why);
    (void)close(fd);
    return NULL;
}

/* What the call leaves open is a patient GET of /. */
static int call_server(struct server *s, struct pr_http_call call, struct http_answer *ret)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    pthread_t thread;
    const char *why;
    s->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(s->listener, (struct sockaddr *)&at, size), 0);
    assert_int_equal(getsockname(s->listener, (struct sockaddr *)&at, &size), 0);
    assert_int_equal(listen(s->listener, 1), 0);
    assert_int_equal(pthread_create(&thread, NULL, serve, s), 0);
    call.to = (struct pr_socket_address){
        .host = call.to.host != NULL ? call.to.host : "127.0.0.1", .port = ntohs(at.sin_port), .ours = true};
    call.method = call.method.len > 0 ? call.method : PR_SLICE_LIT("GET");
    call.target = call.target.len > 0 ? call.target : PR_SLICE_LIT("/");
    call.deadline_ms = call.deadline_ms > 0 ? call.deadline_ms : pr_clock_now().mono.ms + PATIENCE_MS;
    *ret = (struct http_answer){0};
    int rc = pr_http_call(&call, ret, &why);
    (void)shutdown(s->listener, SHUT_RDWR); /* a call may time out before it connects */
    assert_int_equal(pthread_join(thread, NULL), 0);
    (void)close(s->listener);
    return rc;
}

static int get_reply(const char *reply, struct pr_http_call call, struct http_answer *ret)
{
    struct server s = {.reply = reply};
    int rc = call_server(&s, call, ret);
    pr_buf_fini(&s.request);
    return rc;
}

static void test_answers(void **state)
{
    static const struct {
        const char *reply;
        int rc;
        unsigned status;
        const char *body;
    } rows[] = {
        {"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", PR_OK, 200, "ok"},
        {"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok and more", PR_OK, 200, "ok"},
        {"HTTP/1.0 404 Not Found\r\nContent-Type: x\r\ncontent-length:0\r\n\r\n", PR_OK, 404, ""},
        {"HTTP/1.1 200\r\n\r\nuntil the end", PR_OK, 200, "until the end"},
        {"HTTP/1.1 204 No Content\r\n\r\n", PR_OK, 204, ""},
        {"HTTP/1.1 302 Found\r\nLocation: /else\r\nContent-Length: 0\r\n\r\n", PR_OK, 302, ""},
        {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\no\r\n1\r\nk\r\n0\r\n\r\n", PR_OK, 200, "ok"},
        {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\no\r\n", PR_ECLOSED, 0, ""},
        {"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nok", PR_ECLOSED, 0, ""},
        {"HTTP/1.1 200 OK\r\nContent-Le", PR_ECLOSED, 0, ""},
        {"", PR_ECLOSED, 0, ""},
        {"220 mail.example ESMTP\r\n\r\n", PR_EPARSE, 0, ""},
        {"HTTP/1.1 20 OK\r\n\r\n", PR_EPARSE, 0, ""},
        {"HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\no", PR_EPARSE, 0, ""},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct http_answer a;
        int rc = get_reply(rows[i].reply, (struct pr_http_call){0}, &a);
        if (rc != rows[i].rc)
            fail_msg("%s gives %s", rows[i].reply, pr_errname(rc));
        assert_int_equal(a.status, rows[i].status);
        assert_string_equal(pr_buf_cstr(&a.body), rows[i].body);
        pr_buf_fini(&a.body);
    }
}

static void test_head_request_and_limit(void **state)
{
    const char *reply = "HTTP/1.1 200 OK\r\nContent-Type: message/rfc822\r\nRetry-After: 7\r\n"
                        "Postrider-Unconfirmed: queue-2\r\nContent-Length: 5\r\n\r\nhello";
    struct http_answer a;
    (void)state;
    assert_int_equal(get_reply(reply, (struct pr_http_call){.method = PR_SLICE_LIT("HEAD"), .body_max = 4}, &a), PR_OK);
    assert_string_equal(a.type, "message/rfc822");
    assert_string_equal(a.unconfirmed, "queue-2");
    assert_int_equal(a.retry_after_s, 7);
    assert_int_equal(a.body.len, 0);
    assert_int_equal(get_reply(reply, (struct pr_http_call){.body_max = 4}, &a), PR_ETOOBIG);
}

static void test_silence_and_missing_tls(void **state)
{
    const char *reply = "HTTP/1.1 400 Bad Request\r\n\r\n";
    struct http_answer a;
    (void)state;
    assert_int_equal(get_reply(NULL, (struct pr_http_call){.deadline_ms = pr_clock_now().mono.ms + 50}, &a),
                     PR_ETIMEOUT);
    assert_int_equal(get_reply(reply, (struct pr_http_call){.tls.on = true}, &a), PR_EINVAL);
}

static void test_a_wildcard_means_this_machine(void **state)
{
    static const char *const hosts[] = {"0.0.0.0", "::", "localhost"};
    struct http_answer a;
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(hosts); i++)
        assert_int_equal(get_reply("HTTP/1.1 204 No Content\r\n\r\n", (struct pr_http_call){.to.host = hosts[i]}, &a),
                         PR_OK);
}

static void test_unix_socket(void **state)
{
    char dir[] = "/tmp/pr-call-XXXXXX";
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    struct server s = {.reply = "HTTP/1.1 204 No Content\r\n\r\n",
                       .listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    const struct pr_http_call call = {.to = {.path = at.sun_path, .ours = true},
                                      .method = PR_SLICE_LIT("GET"),
                                      .target = PR_SLICE_LIT("/"),
                                      .deadline_ms = UINT64_MAX,
                                      .tls.on = true};
    struct http_answer a;
    pthread_t thread;
    const char *why;
    (void)state;
    assert_non_null(mkdtemp(dir));
    (void)snprintf(at.sun_path, sizeof at.sun_path, "%s/http", dir);
    assert_int_equal(pr_http_call(&call, &a, &why), PR_EUNAVAIL);
    assert_string_equal(why, "No such file or directory");
    assert_int_equal(bind(s.listener, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(pr_http_call(&call, &a, &why), PR_EUNAVAIL);
    assert_string_equal(why, "Connection refused");
    assert_int_equal(listen(s.listener, 1), 0);
    assert_int_equal(pthread_create(&thread, NULL, serve, &s), 0);
    assert_int_equal(pr_http_call(&call, &a, &why), PR_OK);
    assert_int_equal(a.status, 204);
    assert_int_equal(pthread_join(thread, NULL), 0);
    if (geteuid() == 0) {
        assert_int_equal(chmod(dir, 0777), 0);
        assert_int_equal(chmod(at.sun_path, 0600), 0);
        assert_int_equal(seteuid(NOBODY), 0);
        assert_int_equal(listen(s.listener, 1), 0); /* records who listens */
        assert_int_equal(pr_http_call(&call, &a, &why), PR_EDENIED);
        assert_int_equal(seteuid(0), 0);
        assert_int_equal(pr_http_call(&call, &a, &why), PR_EUNAVAIL);
        assert_string_equal(why, "another user listens there");
    }
    (void)close(s.listener);
    (void)unlink(at.sun_path);
    (void)rmdir(dir);
    pr_buf_fini(&s.request);
}

static void test_the_request_is_sent_as_given_and_without_a_proxy(void **state)
{
    static const char *const proxies[] = {"http_proxy", "all_proxy", "POSTRIDER_HTTP_PROXY"};
    static const char *const parts[] = {"PATCH /a/../b%2F?c={d} HTTP/1.1\r\n",
                                        "\r\nHost: localhost\r\n",
                                        "\r\nAuthorization: Bearer x\r\n",
                                        "\r\nIf-Match:\r\n",
                                        "\r\nContent-Type: application/json\r\n",
                                        "\r\nContent-Length: 2\r\n",
                                        "\r\n\r\n{}"};
    const struct pr_http_call call = {.method = PR_SLICE_LIT("PATCH"),
                                      .target = PR_SLICE_LIT("/a/../b%2F?c={d}"),
                                      .headers = PR_SLICE_LIT("Authorization: Bearer x\r\nIf-Match: \r\n"),
                                      .body = PR_SLICE_LIT("{}")};
    struct server s = {.reply = "HTTP/1.1 204 No Content\r\n\r\n"};
    struct http_answer a;
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(proxies); i++) /* a client of a proxy would begin in SOCKS */
        assert_int_equal(setenv(proxies[i], "socks5://127.0.0.1", 1), 0);
    assert_int_equal(call_server(&s, call, &a), PR_OK);
    for (size_t i = 0; i < PR_ARRAY_LEN(parts); i++)
        if (strstr(pr_buf_cstr(&s.request), parts[i]) == NULL)
            fail_msg("%s lacks %s", pr_buf_cstr(&s.request), parts[i]);
    pr_buf_fini(&s.request);
}

static void test_escape(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    pr_percent_encode(PR_SLICE_LIT("a-Z_0.~ /?&=%\xc3\xa9"), &b);
    assert_string_equal(pr_buf_cstr(&b), "a-Z_0.~%20%2F%3F%26%3D%25%C3%A9");
    pr_buf_fini(&b);
}

static void test_shards(void **state)
{
    static const struct {
        const char *value;
        struct pr_bits shards;
        unsigned n;
    } cases[] = {{"5/4", {{5}}, 4},
                 {"ffffffffffffffff/64", {{UINT64_MAX}}, 64},
                 {"0/3", {{0}}, 3},
                 {"10000000000000005/65", {{5, 1}}, 65},
                 {"8000000000000000000000000000000000000000000000020000000000000001/256", {{1, 2, 0, 1ULL << 63}}, 256},
                 {"10000000000000000000000000000000000000000000000000000000000000000/256", {{0}}, 0},
                 {"5/257", {{0}}, 0},
                 {"x/4", {{0}}, 0},
                 {"5", {{0}}, 0},
                 {"/", {{0}}, 0}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct http_answer a;
        struct pr_buf text = {0};
        pr_buf_printf(&text, "HTTP/1.1 200 OK\r\nPostrider-Shards: %s\r\nContent-Length: 0\r\n\r\n", cases[i].value);
        assert_int_equal(get_reply(pr_buf_cstr(&text), (struct pr_http_call){0}, &a), PR_OK);
        assert_int_equal(a.n_shards, cases[i].n);
        if (cases[i].n > 0) {
            char again[PR_BITS_TEXT];
            pr_bits_format(&a.shards, again);
            assert_memory_equal(&a.shards, &cases[i].shards, sizeof cases[i].shards);
            assert_int_equal(strlen(again), strcspn(cases[i].value, "/"));
            assert_memory_equal(again, cases[i].value, strlen(again));
        }
        pr_buf_fini(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_answers),
        cmocka_unit_test(test_head_request_and_limit),
        cmocka_unit_test(test_silence_and_missing_tls),
        cmocka_unit_test(test_the_request_is_sent_as_given_and_without_a_proxy),
        cmocka_unit_test(test_a_wildcard_means_this_machine),
        cmocka_unit_test(test_unix_socket),
        cmocka_unit_test(test_shards),
        cmocka_unit_test(test_escape),
    };
    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
