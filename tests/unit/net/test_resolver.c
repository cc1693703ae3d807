/* The resolver against a DNS server in the same loop: cache, merging, both families, failures, cancel and close. */
#include <ares.h>
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/dns/resolver_internal.h"
#include "dns_build.h"
#include "loop.h"

enum { ASKED_MAX = 512 };

struct fixture {
    struct test_loop loop;
    uv_udp_t udp;
    struct pr_resolver *r;
    char server[32];
    uint16_t port;
    unsigned asked;                 /* questions the server saw */
    char names[ASKED_MAX][64];
    bool silent;
    uint16_t flags; /* instead of a usual answer */
    bool truncate;
    uv_tcp_t tcp;
    unsigned asked_by_tcp;
    unsigned queries_seen[PR_DNS_STATUS_NR];
};

static void on_alloc(uv_handle_t *h, size_t n, uv_buf_t *buf)
{
    (void)h;
    *buf = uv_buf_init(pr_malloc(n), (unsigned)n);
}

/* Reads the question; lower case, with dots. */
static uint16_t read_question(struct pr_slice packet, char name[64])
{
    size_t at = 12, n = 0;
    while (at < packet.len && packet.ptr[at] != 0 && n < 60) {
        size_t len = (unsigned char)packet.ptr[at++];
        if (n > 0)
            name[n++] = '.';
        for (size_t i = 0; i < len; i++)
            name[n++] = pr_lower(packet.ptr[at++]);
    }
    name[n] = '\0';
    return (uint16_t)((unsigned char)packet.ptr[at + 1] << 8 | (unsigned char)packet.ptr[at + 2]);
}

static void answer(struct fixture *f, struct pr_slice question, bool tcp, struct pr_buf *b)
{
    char name[64];
    uint16_t type = read_question(question, name);
    uint16_t id = (uint16_t)((unsigned char)question.ptr[0] << 8 | (unsigned char)question.ptr[1]);
    if (f->asked < ASKED_MAX)
        memcpy(f->names[f->asked], name, sizeof name);
    f->asked++;
    if (f->flags != 0 || (f->truncate && !tcp)) {
        dns_begin(b, id, f->flags != 0 ? f->flags : 0x8380, name, type);
        return;
    }
    if (strcmp(name, "no.example") == 0 || strcmp(name, "only4.nx.example") == 0) {
        dns_begin(b, id, 0x8183, name, type);
        dns_soa(b, "example", 900, 300);
        return;
    }
    dns_begin(b, id, 0x8180, name, type);
    if (strcmp(name, "plain.example") == 0 && type == T_MX) {
        dns_soa(b, "example", 900, 300);
    } else if (strcmp(name, "null.example") == 0 && type == T_MX) {
        dns_mx(b, name, 300, 0, "");
    } else if (strcmp(name, "brief.example") == 0) {
        dns_a(b, name, 0, 0x7f000001);
    } else if (strcmp(name, "only4.example") == 0 && type == T_AAAA) {
        dns_soa(b, "example", 900, 300);
    } else if (strstr(name, "many.example") != NULL) {
        for (unsigned i = 0; i < 60; i++)
            if (type == T_A)
                dns_a(b, name, 300, 0x0a000000 + i);
            else
                dns_aaaa(b, name, 300, (uint8_t)i);
    } else if (type == T_TXT) {
        dns_rr(b, 1, name, T_TXT, 300, PR_SLICE_LIT("\x06v=spf1"));
    } else if (type == T_MX) {
        dns_mx(b, name, 300, 10, "mx1.example");
        dns_mx(b, name, 200, 20, "MX2.example");
    } else if (type == T_A) {
        dns_a(b, name, 300, 0x7f000001);
    } else {
        dns_aaaa(b, name, 300, 1);
    }
}

/* Empties the socket. libuv reads only 32 questions a turn, which on a busy machine is fewer than arrive. */
static void on_udp(uv_udp_t *u, ssize_t n, const uv_buf_t *buf, const struct sockaddr *from, unsigned flags)
{
    (void)flags;
    struct fixture *f = u->data;
    union address next;
    socklen_t len = sizeof next;
    int fd;
    assert_int_equal(uv_fileno((uv_handle_t *)u, &fd), 0);
    for (; n > 12; n = recvfrom(fd, buf->base, buf->len, MSG_DONTWAIT, &next.any, &len), from = &next.any) {
        struct pr_buf b = {0};
        answer(f, pr_slice(buf->base, (size_t)n), false, &b);
        if (b.len > 1232) {
            b.ptr[2] |= 2; /* truncated */
            b.len = 1232;
        }
        uv_buf_t out = uv_buf_init(b.ptr, (unsigned)b.len);
        if (!f->silent)
            assert_true(uv_udp_try_send(u, &out, 1, from) > 0);
        pr_buf_fini(&b);
    }
    pr_free(buf->base);
}

static void on_free_closed(uv_handle_t *h)
{
    pr_free(h);
}

static void answer_by_tcp(struct fixture *f, uv_stream_t *s, struct pr_slice question)
{
    struct pr_buf b = {0}, framed = {0};
    f->asked_by_tcp++;
    answer(f, question, true, &b);
    pr_buf_be16(&framed, (uint16_t)b.len);
    pr_buf_add(&framed, pr_buf_slice(&b));
    uv_buf_t out = uv_buf_init(framed.ptr, (unsigned)framed.len);
    assert_int_equal(uv_try_write(s, &out, 1), framed.len);
    pr_buf_fini(&b);
    pr_buf_fini(&framed);
}

static void on_tcp_read(uv_stream_t *s, ssize_t n, const uv_buf_t *buf)
{
    struct pr_slice rest = pr_slice(buf->base, n > 0 ? (size_t)n : 0), question;
    uint16_t len;
    while (rest.len > 0) {
        assert_int_equal(pr_get_be16(&rest, &len), 0);
        assert_int_equal(pr_get_bytes(&rest, len, &question), 0);
        answer_by_tcp(s->data, s, question);
    }
    if (n < 0)
        uv_close((uv_handle_t *)s, on_free_closed);
    pr_free(buf->base);
}

static void on_tcp(uv_stream_t *server, int status)
{
    assert_int_equal(status, 0);
    uv_tcp_t *c = pr_new(uv_tcp_t);
    uv_tcp_init(server->loop, c);
    c->data = server->data;
    assert_int_equal(uv_accept(server, (uv_stream_t *)c), 0);
    uv_read_start((uv_stream_t *)c, on_alloc, on_tcp_read);
}

static int bound(int type, struct sockaddr_in *a)
{
    socklen_t n = sizeof *a;
    int fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    assert_true(fd >= 0);
    if (bind(fd, (struct sockaddr *)a, n) == 0 && getsockname(fd, (struct sockaddr *)a, &n) == 0)
        return fd;
    close(fd);
    return -1;
}

/* One port that is free for both UDP and TCP. */
static void start_server(struct fixture *f)
{
    struct sockaddr_in a;
    int udp, tcp = -1;
    for (unsigned tries = 0; tcp < 0; tries++) {
        assert_true(tries < 1000);
        a = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
        udp = bound(SOCK_DGRAM, &a);
        assert_true(udp >= 0);
        tcp = bound(SOCK_STREAM, &a);
        if (tcp < 0)
            close(udp);
    }
    f->port = ntohs(a.sin_port);
    (void)snprintf(f->server, sizeof f->server, "127.0.0.1:%u", f->port);
    uv_udp_init(&f->loop.uv, &f->udp);
    uv_tcp_init(&f->loop.uv, &f->tcp);
    f->udp.data = f->tcp.data = f;
    assert_int_equal(uv_udp_open(&f->udp, udp), 0);
    assert_int_equal(uv_tcp_open(&f->tcp, tcp), 0);
    assert_int_equal(uv_listen((uv_stream_t *)&f->tcp, 8, on_tcp), 0);
    assert_int_equal(uv_udp_recv_start(&f->udp, on_alloc, on_udp), 0);
}

static void on_query(void *data, const char *type, enum pr_dns_status status, uint64_t duration_us)
{
    struct fixture *f = data;
    assert_true(strcmp(type, "mx") == 0 || strcmp(type, "a") == 0 || strcmp(type, "aaaa") == 0 || strcmp(type, "txt") == 0);
    assert_true(duration_us < (uint64_t)WAIT_MS * 1000);
    f->queries_seen[status]++;
}

static void start(struct fixture *f, struct pr_resolver_options o)
{
    char *text = NULL;
    *f = (struct fixture){0};
    loop_start(&f->loop);
    start_server(f);
    const char *servers[] = {f->server};
    o.servers = servers;
    o.n_servers = 1;
    o.on_query = on_query;
    o.on_query_data = f;
    if (pr_resolver_new(&f->loop.uv, &o, &f->r, &text) != 0)
        fail_msg("%s", text);
}

static void on_closed(void *data)
{
    *(bool *)data = true;
}

static void end(struct fixture *f)
{
    bool closed = false;
    pr_resolver_close(f->r, on_closed, &closed);
    RUN_UNTIL(&f->loop, closed);
    uv_close((uv_handle_t *)&f->udp, NULL);
    uv_close((uv_handle_t *)&f->tcp, NULL);
    loop_end(&f->loop);
}

static const struct pr_resolver_options usual = {
    .ttl_min_ms = 1000, .ttl_max_ms = 3600000, .negative_ttl_max_ms = 60000, .timeout_ms = 2000, .tries = 2};

struct got {
    unsigned n_calls;
    uint64_t id;
    struct pr_dns_answer a;
    char hosts[4][64];
    struct in6_addr addrs[PR_DNS_RECORDS_MAX];
    char error[64];
};

static void on_answer(void *data, uint64_t id, const struct pr_dns_answer *a)
{
    struct got *g = data;
    g->n_calls++;
    g->id = id;
    g->a = *a;
    for (size_t i = 0; a->mx != NULL && i < a->n && i < 4; i++)
        (void)snprintf(g->hosts[i], sizeof g->hosts[i], "%s", a->mx[i].host);
    if (a->addrs != NULL)
        memcpy(g->addrs, a->addrs, a->n * sizeof *a->addrs);
    (void)snprintf(g->error, sizeof g->error, "%s", a->error == NULL ? "" : a->error);
}

static struct got ask_mx(struct fixture *f, const char *name)
{
    struct got g = {0};
    uint64_t id = pr_resolver_mx(f->r, pr_slice_str(name), on_answer, &g);
    assert_int_equal(g.n_calls, 0);
    RUN_UNTIL(&f->loop, g.n_calls > 0);
    assert_int_equal(g.n_calls, 1);
    assert_int_equal(g.id, id);
    return g;
}

static struct got ask_addr(struct fixture *f, const char *name, int want)
{
    struct got g = {0};
    (void)pr_resolver_addr(f->r, pr_slice_str(name), want, on_answer, &g);
    assert_int_equal(g.n_calls, 0);
    RUN_UNTIL(&f->loop, g.n_calls > 0);
    return g;
}

static void test_mx_and_cache(void **state)
{
    (void)state;
    struct fixture f;
    start(&f, usual);
    struct got g = ask_mx(&f, "Example.COM");
    assert_int_equal(g.a.status, PR_DNS_OK);
    assert_int_equal(g.a.n, 2);
    assert_string_equal(g.hosts[1], "mx2.example");
    assert_false(g.a.cached);
    assert_true(g.a.ttl_s >= 195 && g.a.ttl_s <= 200);
    g = ask_mx(&f, "example.com");
    assert_true(g.a.cached);
    assert_string_equal(g.hosts[0], "mx1.example");
    assert_int_equal(f.asked, 1);
    /* Type matters. */
    g = ask_addr(&f, "example.com", AF_INET);
    assert_false(g.a.cached);
    assert_int_equal(f.asked, 2);
    g = ask_mx(&f, "null.example");
    assert_int_equal(g.a.n, 1);
    assert_string_equal(g.hosts[0], "");
    assert_int_equal(f.queries_seen[PR_DNS_OK], 3);
    end(&f);
}

static void on_text(void *data, uint64_t id, const struct pr_dns_answer *a)
{
    (void)id;
    pr_buf_add(data, a->n == 1 ? a->texts[0] : PR_SLICE_LIT("?"));
}

static void test_texts(void **state)
{
    (void)state;
    struct fixture f;
    struct pr_buf text = {0};
    start(&f, usual);
    for (size_t n = 1; n <= 2; n++) { /* the second time from the cache */
        (void)pr_resolver_records(f.r, PR_DNS_TXT, PR_SLICE_LIT("_dmarc.Example"), on_text, &text);
        RUN_UNTIL(&f.loop, text.len == n * 6);
    }
    assert_string_equal(pr_buf_cstr(&text), "v=spf1v=spf1");
    assert_int_equal(f.asked, 1);
    pr_buf_fini(&text);
    end(&f);
}

static void test_forgets_old_answers(void **state)
{
    struct fixture f;
    (void)state;
    start(&f, usual);
    assert_false(pr_resolver_forget_mx(f.r, PR_SLICE_LIT("a.example"), 0));
    (void)ask_mx(&f, "a.example");
    assert_false(pr_resolver_forget_mx(f.r, PR_SLICE_LIT("a.example"), 60000));
    assert_true(ask_mx(&f, "a.example").a.cached);
    assert_true(pr_resolver_forget_mx(f.r, PR_SLICE_LIT("A.example"), 0));
    assert_false(ask_mx(&f, "a.example").a.cached);
    end(&f);
}

static void test_negative_is_remembered(void **state)
{
    (void)state;
    struct fixture f;
    start(&f, usual);
    struct got g = ask_mx(&f, "no.example");
    assert_int_equal(g.a.status, PR_DNS_NXDOMAIN);
    /* 300 s by the SOA, at most 60 by us. */
    assert_true(g.a.ttl_s >= 55 && g.a.ttl_s <= 60);
    g = ask_mx(&f, "no.example");
    assert_true(g.a.cached);
    g = ask_mx(&f, "plain.example");
    assert_int_equal(g.a.status, PR_DNS_NODATA);
    assert_int_equal(f.asked, 2);
    assert_int_equal(f.queries_seen[PR_DNS_NXDOMAIN], 1);
    assert_int_equal(f.queries_seen[PR_DNS_NODATA], 1);
    end(&f);
}

static void test_addresses(void **state)
{
    (void)state;
    struct fixture f;
    struct in6_addr four, six;
    inet_pton(AF_INET6, "::ffff:127.0.0.1", &four);
    inet_pton(AF_INET6, "2001:db8::1", &six);
    start(&f, usual);
    struct got g = ask_addr(&f, "mx.example", AF_UNSPEC);
    assert_int_equal(g.a.n, 2);
    assert_memory_equal(&g.addrs[0], &six, sizeof six);
    assert_memory_equal(&g.addrs[1], &four, sizeof four);
    g = ask_addr(&f, "mx.example", AF_INET);
    assert_true(g.a.cached);
    assert_int_equal(g.a.n, 1);
    assert_memory_equal(&g.addrs[0], &four, sizeof four);
    g = ask_addr(&f, "only4.example", AF_UNSPEC);
    assert_int_equal(g.a.status, PR_DNS_OK);
    assert_int_equal(g.a.n, 1);
    g = ask_addr(&f, "only4.example", AF_INET6);
    assert_int_equal(g.a.status, PR_DNS_NODATA);
    assert_true(g.a.cached);
    g = ask_addr(&f, "no.example", AF_UNSPEC);
    assert_int_equal(g.a.status, PR_DNS_NXDOMAIN);
    /* Each family gets its share of the places. */
    g = ask_addr(&f, "many.example", AF_UNSPEC);
    assert_int_equal(g.a.n, PR_DNS_RECORDS_MAX);
    assert_false(IN6_IS_ADDR_V4MAPPED(&g.addrs[31]));
    assert_true(IN6_IS_ADDR_V4MAPPED(&g.addrs[32]));
    assert_true(f.asked_by_tcp > 0);
    end(&f);
}

static void test_names_we_never_ask(void **state)
{
    (void)state;
    struct fixture f;
    static const char *const bad[] = {"", "m\xc3\xbc.example", "a..b", "a b.example", "a\\.example", "x.example."};
    start(&f, usual);
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++) {
        struct got g = ask_mx(&f, bad[i]);
        assert_int_equal(g.a.status, PR_DNS_NXDOMAIN);
    }
    assert_int_equal(f.asked, 0);
    end(&f);
}

static void test_equal_questions_are_merged(void **state)
{
    (void)state;
    struct fixture f;
    struct got g[50] = {0};
    start(&f, usual);
    for (size_t i = 0; i < 50; i++)
        (void)pr_resolver_mx(f.r, PR_SLICE_LIT("merge.example"), on_answer, &g[i]);
    RUN_UNTIL(&f.loop, g[49].n_calls == 1);
    for (size_t i = 0; i < 50; i++) {
        assert_int_equal(g[i].n_calls, 1);
        assert_int_equal(g[i].a.n, 2);
    }
    assert_int_equal(f.asked, 1);
    end(&f);
}

static void test_failures(void **state)
{
    (void)state;
    struct fixture f;
    struct pr_resolver_options o = usual;
    o.timeout_ms = 50;
    o.tries = 2;
    start(&f, o);
    f.flags = 0x8182;
    struct got g = ask_mx(&f, "servfail.example");
    assert_int_equal(g.a.status, PR_DNS_TEMP);
    assert_string_equal(g.error, "server failed (SERVFAIL)");
    assert_int_equal(f.asked, 1);
    unsigned asked = f.asked;
    /* For a few seconds the failure is the answer. */
    f.flags = 0;
    g = ask_mx(&f, "servfail.example");
    assert_int_equal(g.a.status, PR_DNS_TEMP);
    assert_true(g.a.cached && g.a.ttl_s <= 5);
    assert_int_equal(f.asked, asked);
    f.silent = true;
    g = ask_mx(&f, "silent.example");
    assert_int_equal(g.a.status, PR_DNS_TEMP);
    assert_string_equal(g.error, "no reply from the server");
    assert_int_equal(f.asked, asked + 2); /* tries */
    assert_int_equal(f.queries_seen[PR_DNS_TEMP], 2);
    end(&f);
}

static void test_truncated_goes_to_tcp(void **state)
{
    (void)state;
    struct fixture f;
    start(&f, usual);
    f.truncate = true;
    struct got g = ask_mx(&f, "large.example");
    assert_int_equal(g.a.status, PR_DNS_OK);
    assert_int_equal(g.a.n, 2);
    assert_int_equal(f.asked_by_tcp, 1);
    end(&f);
}

/* A TTL of 0 is raised to the minimum; then it runs out. */
static void test_expiry(void **state)
{
    (void)state;
    struct fixture f;
    struct pr_resolver_options o = usual;
    o.ttl_min_ms = 300;
    start(&f, o);
    (void)ask_addr(&f, "brief.example", AF_INET);
    struct got g = ask_addr(&f, "brief.example", AF_INET);
    assert_true(g.a.cached);
    uint64_t until = pr_clock_now().mono.ms + 300;
    RUN_UNTIL(&f.loop, pr_clock_now().mono.ms > until);
    g = ask_addr(&f, "brief.example", AF_INET);
    assert_false(g.a.cached);
    assert_int_equal(f.asked, 2);
    end(&f);
}

static void test_cache_is_bounded(void **state)
{
    (void)state;
    struct fixture f;
    struct pr_resolver_options o = usual;
    o.cache_entries = 3;
    start(&f, o);
    (void)ask_mx(&f, "a.example");
    (void)ask_mx(&f, "b.example");
    (void)ask_mx(&f, "c.example");
    assert_true(ask_mx(&f, "a.example").a.cached); /* now b is the oldest */
    (void)ask_mx(&f, "d.example");
    assert_true(ask_mx(&f, "a.example").a.cached);
    assert_true(ask_mx(&f, "c.example").a.cached);
    assert_false(ask_mx(&f, "b.example").a.cached);
    end(&f);
}

static void count_answer(void *data, uint64_t id, const struct pr_dns_answer *a)
{
    unsigned *n = data;
    (void)id;
    n[a->status]++;
}

/* The server shares the resolver's thread. If time passed while that is stalled, the resolver would take it for slow and send more. */
static struct pr_now stopped;
struct pr_now __real_pr_clock_now(void);
struct pr_now __wrap_pr_clock_now(void);
struct pr_now __wrap_pr_clock_now(void)
{
    struct pr_now now = __real_pr_clock_now();
    return stopped.mono.ms != 0 && now.mono.ms < stopped.mono.ms + WAIT_MS ? stopped : now;
}

/* More questions at a time than the buffer of a socket has room for: they are not lost, and none waits for the answer of another. */
static void test_thousands_at_once(void **state)
{
    enum { NAMES = 3000 };
    struct fixture f;
    unsigned answers[PR_DNS_STATUS_NR] = {0};
    (void)state;
    start(&f, usual);
    for (int silent = 0; silent < 2; silent++) {
        f.silent = silent == 1;
        stopped = pr_clock_now();
        for (unsigned i = 0; i < NAMES; i++) {
            char name[32];
            (void)snprintf(name, sizeof name, "%s%u.example", silent ? "s" : "d", i);
            (void)pr_resolver_mx(f.r, pr_slice_str(name), count_answer, answers);
        }
        if (f.silent)
            stopped.mono.ms = 0;
        RUN_UNTIL(&f.loop, f.asked >= NAMES * (unsigned)(silent + 1) && (silent == 1 || answers[PR_DNS_OK] == NAMES));
    }
    assert_int_equal(answers[PR_DNS_OK], NAMES);
    end(&f);
}

static void test_new_question_overtakes_a_backlog(void **state)
{
    struct fixture f;
    unsigned answers[PR_DNS_STATUS_NR] = {0}, at = 0;
    (void)state;
    start(&f, usual);
    stopped = pr_clock_now();
    for (unsigned i = 0; i < 2 * ASKED_MAX; i++) {
        char name[32];
        (void)snprintf(name, sizeof name, "d%u.example", i);
        (void)pr_resolver_mx(f.r, pr_slice_str(name), count_answer, answers);
    }
    assert_int_equal(ask_mx(&f, "urgent.example").a.status, PR_DNS_OK);
    stopped.mono.ms = 0;
    while (strcmp(f.names[at], "urgent.example") != 0)
        assert_true(++at < ASKED_MAX);
    end(&f);
}

static void test_cancel(void **state)
{
    (void)state;
    struct fixture f;
    struct got a = {0}, b = {0}, c = {0};
    start(&f, usual);
    uint64_t id = pr_resolver_addr(f.r, PR_SLICE_LIT("x.example"), AF_UNSPEC, on_answer, &a);
    (void)pr_resolver_addr(f.r, PR_SLICE_LIT("x.example"), AF_UNSPEC, on_answer, &b);
    pr_resolver_cancel(f.r, id);
    pr_resolver_cancel(f.r, id);
    pr_resolver_cancel(f.r, 12345);
    RUN_UNTIL(&f.loop, b.n_calls == 1);
    assert_int_equal(a.n_calls, 0);
    /* Also between the answer and its callback. */
    id = pr_resolver_addr(f.r, PR_SLICE_LIT("x.example"), AF_UNSPEC, on_answer, &c);
    pr_resolver_cancel(f.r, id);
    for (unsigned i = 0; i < 10; i++)
        (void)uv_run(&f.loop.uv, UV_RUN_NOWAIT);
    assert_int_equal(c.n_calls, 0);
    end(&f);
}

struct closer {
    struct fixture *f;
    bool called, closed;
};

static void on_answer_closes(void *data, uint64_t id, const struct pr_dns_answer *a)
{
    (void)id;
    struct closer *c = data;
    c->called = true;
    pr_resolver_close(c->f->r, on_closed, &c->closed);
    assert_int_equal(a->n, 2);
}

static void test_close_in_callback_with_questions_in_flight(void **state)
{
    (void)state;
    struct fixture f;
    struct got g[20] = {0};
    char name[32];
    start(&f, usual);
    (void)ask_mx(&f, "known.example");
    f.silent = true;
    struct closer c = {.f = &f};
    (void)pr_resolver_mx(f.r, PR_SLICE_LIT("known.example"), on_answer_closes, &c);
    (void)pr_resolver_mx(f.r, PR_SLICE_LIT("known.example"), on_answer, &g[0]);
    for (size_t i = 1; i < 20; i++) {
        (void)snprintf(name, sizeof name, "n%zu.example", i);
        (void)pr_resolver_addr(f.r, pr_slice_str(name), AF_UNSPEC, on_answer, &g[i]);
    }
    RUN_UNTIL(&f.loop, c.closed);
    assert_true(c.called);
    for (size_t i = 0; i < 20; i++)
        assert_int_equal(g[i].n_calls, 0);
    uv_close((uv_handle_t *)&f.udp, NULL);
    uv_close((uv_handle_t *)&f.tcp, NULL);
    loop_end(&f.loop);
}

static void test_bad_server(void **state)
{
    (void)state;
    struct test_loop l;
    struct pr_resolver *r = NULL;
    char *text = NULL;
    const char *servers[] = {"not an address"};
    struct pr_resolver_options o = usual;
    o.servers = servers;
    o.n_servers = 1;
    loop_start(&l);
    assert_int_equal(pr_resolver_new(&l.uv, &o, &r, &text), PR_EINVAL);
    assert_non_null(text);
    pr_free(text);
    loop_end(&l);
}

/* Some names are refused without a question to a server (RFC 7686). */
static void test_names_that_are_never_there(void **state)
{
    (void)state;
    struct fixture f;
    start(&f, usual);
    assert_int_equal(ask_mx(&f, "facebookcorewwwi.onion").a.status, PR_DNS_NXDOMAIN);
    assert_int_equal(ask_addr(&f, "x.onion", AF_UNSPEC).a.status, PR_DNS_NXDOMAIN);
    assert_int_equal(f.asked, 0);
    end(&f);
}

static void on_gone(uv_handle_t *h)
{
    *(bool *)h->data = true;
}

static void come_back(struct fixture *f)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    a.sin_port = htons(f->port);
    int fd = bound(SOCK_DGRAM, &a);
    assert_true(fd >= 0);
    uv_udp_init(&f->loop.uv, &f->udp);
    f->udp.data = f;
    assert_int_equal(uv_udp_open(&f->udp, fd), 0);
    assert_int_equal(uv_udp_recv_start(&f->udp, on_alloc, on_udp), 0);
}

struct bell {
    struct fixture *f;
    struct got g;
};

static void on_bell(uv_udp_t *u, ssize_t n, const uv_buf_t *buf, const struct sockaddr *from, unsigned flags)
{
    struct bell *b = u->data;
    (void)from;
    (void)flags;
    pr_free(buf->base);
    if (n <= 0)
        return;
    come_back(b->f);
    (void)pr_resolver_mx(b->f->r, PR_SLICE_LIT("second.example"), on_answer, &b->g);
}

/* A server is away for a moment. The first question leaves an error at the socket, the second takes it away while libuv, which has
 * seen it already, is about to stop the handle: c-ares learns nothing, keeps the socket, and waits for answers there. */
static void test_server_restarts(void **state)
{
    (void)state;
    struct fixture f;
    struct bell b = {.f = &f};
    struct got first = {0};
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    uv_udp_t bell;
    bool gone = false;
    start(&f, usual);
    f.udp.data = &gone;
    uv_close((uv_handle_t *)&f.udp, on_gone);
    RUN_UNTIL(&f.loop, gone);
    int fd = bound(SOCK_DGRAM, &a);
    uv_udp_init(&f.loop.uv, &bell);
    bell.data = &b;
    assert_int_equal(uv_udp_open(&bell, fd), 0);
    assert_int_equal(uv_udp_recv_start(&bell, on_alloc, on_bell), 0);
    (void)uv_run(&f.loop.uv, UV_RUN_NOWAIT); /* the handle is watched */
    assert_int_equal(sendto(fd, "x", 1, 0, (struct sockaddr *)&a, sizeof a), 1);
    (void)pr_resolver_mx(f.r, PR_SLICE_LIT("first.example"), on_answer, &first);
    RUN_UNTIL(&f.loop, b.g.n_calls > 0);
    assert_int_equal(b.g.a.status, PR_DNS_OK);
    RUN_UNTIL(&f.loop, first.n_calls > 0);
    uv_close((uv_handle_t *)&bell, NULL);
    end(&f);
}

static void write_servers(const char *path, const char *server)
{
    char other[64];
    (void)snprintf(other, sizeof other, "%s.new", path);
    FILE *file = fopen(other, "w");
    assert_non_null(file);
    (void)fprintf(file, "nameserver %s\n", server);
    assert_int_equal(fclose(file), 0);
    assert_int_equal(rename(other, path), 0);
}

/* The system's servers change while a question to the old one is under way: the new one answers it, and all that follow. */
static void test_other_servers(void **state)
{
    (void)state;
    struct fixture f;
    struct got g = {0};
    struct sockaddr_in silent = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK + 1)}};
    char path[] = "/tmp/resolv-XXXXXX", *text = NULL;
    struct pr_resolver *r;
    struct pr_resolver_options o = usual;
    o.timeout_ms = 60000;
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    close(fd);
    start(&f, usual);
    o.resolv_conf = path;
    o.port = f.port;
    silent.sin_port = htons(o.port);
    fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&silent, sizeof silent), 0);
    write_servers(path, "127.0.0.2");
    assert_int_equal(pr_resolver_new(&f.loop.uv, &o, &r, &text), 0);
    (void)pr_resolver_mx(r, PR_SLICE_LIT("old.example"), on_answer, &g);
    write_servers(path, "127.0.0.1");
    for (unsigned i = 0; g.n_calls == 0; i++) {
        struct got later = {0};
        char name[32];
        assert_true(i < 1000);
        (void)snprintf(name, sizeof name, "n%u.example", i);
        uint64_t id = pr_resolver_mx(r, pr_slice_str(name), on_answer, &later);
        for (unsigned turns = 0; turns < 5 && later.n_calls == 0; turns++)
            (void)uv_run(&f.loop.uv, UV_RUN_ONCE);
        pr_resolver_cancel(r, id);
    }
    assert_int_equal(g.a.status, PR_DNS_OK);
    bool closed = false;
    pr_resolver_close(r, on_closed, &closed);
    RUN_UNTIL(&f.loop, closed);
    end(&f);
    close(fd);
    (void)unlink(path);
}

/* Refuses what c-ares 1.34 refuses: it gives up slow names early, and sends no odd ones. */
void __real_pr_resolver_ares_send(struct question *q, struct pr_slice packet);
void __wrap_pr_resolver_ares_send(struct question *q, struct pr_slice packet);
void __wrap_pr_resolver_ares_send(struct question *q, struct pr_slice packet)
{
    struct pr_slice name = pr_slice(q->key + 1, q->key_len - 1);
    if (pr_slice_istarts(name, PR_SLICE_LIT("slow.")))
        pr_resolver_ares_done(q, ARES_ETIMEOUT, pr_slice(NULL, 0));
    else if (ARES_VERSION < 0x012200 && pr_slice_find(name, '+') != SIZE_MAX)
        pr_resolver_ares_done(q, ARES_EBADNAME, pr_slice(NULL, 0));
    else
        __real_pr_resolver_ares_send(q, packet);
}

static struct got ask_text(struct fixture *f, const char *name)
{
    struct got g = {0};
    (void)pr_resolver_records(f->r, PR_DNS_TXT, pr_slice_str(name), on_answer, &g);
    RUN_UNTIL(&f->loop, g.n_calls > 0);
    return g;
}

static void test_what_the_library_gives_up_is_asked_directly(void **state)
{
    struct fixture f;
    struct got g = {0};
    (void)state;
    start(&f, (struct pr_resolver_options){.timeout_ms = 100, .tries = 9});
    assert_int_equal(ask_text(&f, "bounce+17=a._spf.example").a.status, PR_DNS_OK);
    assert_string_equal(f.names[0], "bounce+17=a._spf.example");
    assert_int_equal(ask_addr(&f, "slow.many.example", AF_INET).a.n, 60); /* too long for UDP */
    f.flags = 0x8183;
    assert_int_equal(ask_text(&f, "no+such.example").a.status, PR_DNS_NXDOMAIN);
    f.flags = 0x8182;
    assert_string_equal(ask_text(&f, "fails+.example").error, "server failed (SERVFAIL)");
    f.flags = 0;
    f.silent = true;
    f.asked = 0;
    (void)pr_resolver_mx(f.r, PR_SLICE_LIT("slow.example"), on_answer, &g);
    RUN_UNTIL(&f.loop, f.asked >= 2);
    assert_int_equal(g.n_calls, 0);
    f.silent = false;
    RUN_UNTIL(&f.loop, g.n_calls > 0);
    assert_string_equal(g.hosts[0], "mx1.example");
    (void)pr_resolver_mx(f.r, PR_SLICE_LIT("slow.open.example"), on_answer, &g); /* still on its way at the end */
    end(&f);
    assert_int_equal(g.n_calls, 1);
    start(&f, (struct pr_resolver_options){.timeout_ms = 20, .tries = 2});
    f.silent = true;
    assert_int_equal(ask_text(&f, "a+b.example").a.status, PR_DNS_TEMP);
    end(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_mx_and_cache),
        cmocka_unit_test(test_texts),
        cmocka_unit_test(test_forgets_old_answers),
        cmocka_unit_test(test_negative_is_remembered),
        cmocka_unit_test(test_addresses),
        cmocka_unit_test(test_names_we_never_ask),
        cmocka_unit_test(test_equal_questions_are_merged),
        cmocka_unit_test(test_failures),
        cmocka_unit_test(test_truncated_goes_to_tcp),
        cmocka_unit_test(test_expiry),
        cmocka_unit_test(test_cache_is_bounded),
        cmocka_unit_test(test_thousands_at_once),
        cmocka_unit_test(test_new_question_overtakes_a_backlog),
        cmocka_unit_test(test_cancel),
        cmocka_unit_test(test_close_in_callback_with_questions_in_flight),
        cmocka_unit_test(test_bad_server),
        cmocka_unit_test(test_names_that_are_never_there),
        cmocka_unit_test(test_server_restarts),
        cmocka_unit_test(test_other_servers),
        cmocka_unit_test(test_what_the_library_gives_up_is_asked_directly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
