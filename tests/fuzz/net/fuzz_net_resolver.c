/* Name servers and forgers against the resolver's own client, without a socket. Each query gets one answer, and that is
 * a failure unless a configured server has sent a reply to this question.
 *
 * The first byte chooses the type. Then come steps: an enum step with its flags, a length, and so many bytes. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/dns/resolver_internal.h"
#include "tests/fuzz/virtual_clock.h"

enum { HEADER_BYTES = 12, OPT_BYTES = 11, WAIT_MS = 500, WAITS_MAX = 200, QUERIES_MAX = 4 };
enum step { FROM_FIRST, FROM_SECOND, FROM_FORGER, BY_TCP, TCP_ENDS, WAIT, ASK, CLOSE, STEP_MASK = 7 };
enum { FITTED = 8 /* the bytes are flags, counts and records; the rest comes from our last question */ };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct world {
    uv_loop_t loop;
    struct pr_resolver *resolver;
    struct question *given_to_ares[QUERIES_MAX];
    struct pr_buf question;
    uv_connect_t *connecting;
    uv_connect_cb on_connect;
    uv_stream_t *stream;
    unsigned n_given, asked, answered;
    bool server_spoke;
} w;

/* ---- in place of c-ares and of libuv's sockets ---- */

void pr_resolver_ares_send(struct question *q, struct pr_slice packet) { w.given_to_ares[w.n_given++] = q; }

int uv_udp_bind(uv_udp_t *h, const struct sockaddr *address, unsigned flags) { return 0; }

int uv_udp_recv_start(uv_udp_t *h, uv_alloc_cb alloc, uv_udp_recv_cb receive)
{
    h->alloc_cb = alloc;
    h->recv_cb = receive;
    return 0;
}

int uv_udp_try_send(uv_udp_t *h, const uv_buf_t bufs[], unsigned n, const struct sockaddr *to)
{
    pr_buf_clear(&w.question);
    pr_buf_append(&w.question, bufs[0].base, bufs[0].len);
    return (int)bufs[0].len;
}

int uv_tcp_connect(uv_connect_t *request, uv_tcp_t *h, const struct sockaddr *to, uv_connect_cb done)
{
    request->handle = (uv_stream_t *)h;
    w.connecting = request;
    w.on_connect = done;
    return 0;
}

int uv_try_write(uv_stream_t *h, const uv_buf_t bufs[], unsigned n) { return (int)(bufs[0].len + bufs[1].len); }

int uv_read_start(uv_stream_t *h, uv_alloc_cb alloc, uv_read_cb read)
{
    h->alloc_cb = alloc;
    h->read_cb = read;
    w.stream = h;
    return 0;
}

/* ---- steps ---- */

static void on_answer(void *data, uint64_t id, const struct pr_dns_answer *a)
{
    pr_assert(a->status == PR_DNS_TEMP || w.server_spoke);
    pr_assert((a->status == PR_DNS_OK) == (a->n > 0) && a->n <= PR_DNS_RECORDS_MAX && !a->secure);
    w.answered++;
}

static void turn(void)
{
    while (w.n_given > 0) /* as newer versions of c-ares do with such names */
        pr_resolver_ares_done(w.given_to_ares[--w.n_given], ARES_EBADNAME, PR_SLICE_LIT(""));
    if (w.connecting != NULL)
        w.on_connect(w.connecting, 0);
    w.connecting = NULL;
    if (w.stream != NULL && uv_is_closing((uv_handle_t *)w.stream))
        w.stream = NULL;
    (void)uv_run(&w.loop, UV_RUN_NOWAIT);
}

static void fire_timer(uv_handle_t *h, void *unused)
{
    uv_timer_t *t = (uv_timer_t *)h;
    if (h->type != UV_TIMER || !uv_is_active(h))
        return;
    if (uv_timer_get_repeat(t) == 0)
        (void)uv_timer_stop(t);
    t->timer_cb(t);
}

static void wait_a_while(void)
{
    clock_advance(WAIT_MS);
    uv_walk(&w.loop, fire_timer, NULL);
}

struct datagram {
    struct pr_slice bytes;
    const struct sockaddr *from;
};

static void receive_datagram(uv_handle_t *h, void *data)
{
    struct datagram *d = data;
    uv_udp_t *udp = (uv_udp_t *)h;
    uv_buf_t room;
    if (h->type != UV_UDP || uv_is_closing(h) || d->bytes.len == 0)
        return;
    udp->alloc_cb(h, d->bytes.len, &room);
    memcpy(room.base, d->bytes.ptr, d->bytes.len);
    udp->recv_cb(udp, (ssize_t)d->bytes.len, &room, d->from, 0);
    d->bytes.len = 0;
}

static void receive_by_tcp(struct pr_slice bytes, bool ends)
{
    uv_buf_t room;
    if (w.stream == NULL)
        return;
    w.stream->alloc_cb((uv_handle_t *)w.stream, bytes.len, &room);
    if (bytes.len > 0)
        memcpy(room.base, bytes.ptr, bytes.len);
    w.stream->read_cb(w.stream, ends ? UV_EOF : (ssize_t)bytes.len, &room);
}

static void fit(struct pr_slice bytes, bool with_length, struct pr_buf *out)
{
    struct pr_slice question = pr_buf_slice(&w.question), head = pr_slice_head(bytes, HEADER_BYTES - 2);
    if (question.len == 0)
        return;
    question.len -= OPT_BYTES;
    if (with_length)
        pr_buf_be16(out, (uint16_t)(question.len - HEADER_BYTES + 2 + bytes.len));
    pr_buf_add(out, pr_slice_head(question, 2));
    pr_buf_add(out, head);
    pr_buf_add(out, pr_slice_from(question, HEADER_BYTES));
    pr_buf_add(out, pr_slice_from(bytes, head.len));
}

static void ask(enum pr_dns_type type)
{
    static const char *const names[QUERIES_MAX] = {"a+b.example", "c.example", "a+b.example", "d.example"};
    if (w.asked < QUERIES_MAX)
        (void)pr_resolver_records(w.resolver, type, pr_slice_str(names[w.asked++]), on_answer, NULL);
}

static void take_step(unsigned kind, struct pr_slice bytes, enum pr_dns_type type)
{
    const unsigned step = kind & STEP_MASK;
    union address from = w.resolver->servers[step == FROM_SECOND];
    struct pr_buf fitted = {0};
    if ((kind & FITTED) != 0) {
        fit(bytes, step == BY_TCP, &fitted);
        bytes = pr_buf_slice(&fitted);
    }
    w.server_spoke |= step == FROM_FIRST || step == FROM_SECOND;
    if (step == FROM_FORGER)
        from.four.sin_port++;
    if (step <= FROM_FORGER)
        uv_walk(&w.loop, receive_datagram, &(struct datagram){bytes, &from.any});
    else if (step <= TCP_ENDS)
        receive_by_tcp(bytes, step == TCP_ENDS);
    else if (step == WAIT)
        wait_a_while();
    else
        ask(type);
    pr_buf_fini(&fitted);
}

static void on_closed(void *data) { w.resolver = NULL; }

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const servers[] = {"127.0.0.1:5301", "[::1]:5302"};
    static const enum pr_dns_type types[] = {PR_DNS_A, PR_DNS_MX, PR_DNS_AAAA, PR_DNS_TXT, PR_DNS_TLSA, PR_DNS_PTR};
    const struct pr_resolver_options o = {.servers = servers, .n_servers = 2, .cache_entries = 2};
    struct pr_slice in = pr_slice(data, size), bytes;
    uint8_t type, kind = 0, len;
    if (pr_get_u8(&in, &type) != 0)
        return 0;
    clock_reset();
    w = (struct world){0};
    int rc = uv_loop_init(&w.loop) == 0 ? pr_resolver_new(&w.loop, &o, &w.resolver, &(char *){NULL}) : PR_EIO;
    pr_assert(rc == 0);
    ask(types[type % PR_ARRAY_LEN(types)]);
    turn();
    while (pr_get_u8(&in, &kind) == 0 && kind != CLOSE && pr_get_u8(&in, &len) == 0 &&
           pr_get_bytes(&in, len, &bytes) == 0) {
        take_step(kind, bytes, types[type % PR_ARRAY_LEN(types)]);
        turn();
    }
    for (unsigned waits = 0; kind != CLOSE && w.answered != w.asked; waits++) {
        pr_assert(waits < WAITS_MAX);
        wait_a_while();
        turn();
    }
    pr_resolver_close(w.resolver, on_closed, NULL);
    turn();
    rc = uv_loop_close(&w.loop);
    pr_assert(rc == 0 && w.resolver == NULL && w.answered <= w.asked);
    pr_buf_fini(&w.question);
    return 0;
}
