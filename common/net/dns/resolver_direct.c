/* resolver_direct.c - asks the name servers without c-ares. It repeats questions, because c-ares would ignore the pace
 * (dns_pace.h). It takes new ones while the first server is silent, because c-ares 1.18 always begins there. And it
 * takes those that newer versions (1.34 in Debian 13) give up:
 *
 * - They neither send nor return a name with other characters than a host's, such as the + and = that SPF macros
 * produce.
 * - They derive their time-outs from a server's earlier answers, and no option prevents that. After quick answers from
 * its cache, a server has less than two seconds for a name that it must look up.
 * - They drop a reply that is truncated within a record, instead of asking again by TCP.
 *
 * A question goes to all servers at once, and again after pauses that double. The sockets are open only while there are
 * questions. */
#include "common/base/alloc.h"
#include "common/net/dns/resolver_internal.h"
#include "common/sys/clock.h"

enum { HEADER_BYTES = 12, OPT_BYTES = 11, TICK_MS = 50 };
enum { PACED_SENDS = 8, DOWN_TIMEOUTS = 5 };

struct exchange {
    struct pr_list link;
    struct question *question;
    struct pr_buf packet;
    uint16_t id;
    uint64_t sent_ms, previous_ms; /* the latest copy, and the one before it */
    uint64_t pause_ms, deadline_ms;
    unsigned failed; /* a bit for each server that has answered with an error */
    struct stream *stream;
};

/* Repeats a question by TCP after a truncated reply (RFC 7766 5). */
struct stream {
    uv_tcp_t tcp;
    uv_connect_t connect;
    struct pr_resolver *resolver;
    struct exchange *exchange;
    struct pr_buf in;
};

struct resolver_direct {
    struct pr_resolver *resolver;
    uv_udp_t sockets[2]; /* IPv4, IPv6 */
    uv_timer_t tick;
    unsigned handles;
    uint64_t sent_ms;
    struct pr_list exchanges;
    struct pr_map ids;
    char datagram[4096];
};

static bool is_same(const union address *a, const union address *b)
{
    if (a->any.sa_family != b->any.sa_family)
        return false;
    if (a->any.sa_family == AF_INET)
        return a->four.sin_port == b->four.sin_port && a->four.sin_addr.s_addr == b->four.sin_addr.s_addr;
    return a->six.sin6_port == b->six.sin6_port && IN6_ARE_ADDR_EQUAL(&a->six.sin6_addr, &b->six.sin6_addr);
}

static void send_packet(struct resolver_direct *d, struct exchange *x, uint64_t now_ms)
{
    const union address *servers = d->resolver->servers;
    uv_buf_t bytes = uv_buf_init(x->packet.ptr, (unsigned)x->packet.len);
    for (size_t i = 0, n = d->resolver->n_servers; i < n; i++)
        if ((x->failed >> i & 1) == 0)
            (void)uv_udp_try_send(&d->sockets[servers[i].any.sa_family == AF_INET6], &bytes, 1, &servers[i].any);
    x->previous_ms = x->sent_ms;
    x->sent_ms = d->sent_ms = now_ms;
    x->question->sends++;
    if (d->resolver->first.suspect && d->resolver->first.asked_ms == 0)
        d->resolver->first.asked_ms = now_ms;
}

/* False: its time is up. While the servers drop questions it gets more tries, and may wait for each. */
static bool repeat(struct resolver_direct *d, struct exchange *x, uint64_t now_ms)
{
    struct pr_resolver *r = d->resolver;
    uint64_t timeout_ms = r->o.timeout_ms, waited_ms = now_ms - PR_MIN(now_ms, x->sent_ms);
    bool paced = r->rate.per_s != 0 && x->question->sends < PACED_SENDS;
    if (paced)
        x->deadline_ms = PR_MAX(x->deadline_ms, now_ms + timeout_ms);
    if (now_ms >= x->deadline_ms)
        return false;
    /* By going half a tick ahead, repetitions get half of the turns. */
    if (waited_ms >= (paced ? PR_MIN(x->pause_ms, timeout_ms) : x->pause_ms) &&
        pr_dns_pace_take(&r->rate, now_ms, TICK_MS / 2)) {
        x->pause_ms = PR_MAX(2 * waited_ms, timeout_ms);
        send_packet(d, x, now_ms);
    }
    return true;
}

static void note_answer(struct pr_resolver *r, const struct exchange *x, uint64_t now_ms)
{
    bool lost = x->sent_ms - x->previous_ms >= r->o.timeout_ms / 2 && now_ms - x->sent_ms <= r->o.timeout_ms / 4;
    pr_dns_pace_answered(&r->rate, now_ms, lost ? x->previous_ms : 0);
    r->first.replaced_ms = now_ms;
}

bool pr_resolver_first_is_down(const struct pr_resolver *r)
{
    uint64_t while_ms = (uint64_t)DOWN_TIMEOUTS * r->o.timeout_ms;
    return r->first.asked_ms != 0 && r->first.replaced_ms >= r->first.asked_ms + while_ms &&
           pr_clock_now().mono.ms < r->first.replaced_ms + while_ms;
}

static void on_stream_closed(uv_handle_t *h)
{
    struct stream *s = h->data;
    pr_resolver_handle_closed(s->resolver);
    pr_buf_fini(&s->in);
    pr_free(s);
}

static void close_stream(struct exchange *x)
{
    if (x->stream != NULL)
        uv_close((uv_handle_t *)&x->stream->tcp, on_stream_closed);
    x->stream = NULL;
}

static void finish(struct resolver_direct *d, struct exchange *x, struct pr_slice reply)
{
    struct question *q = x->question;
    close_stream(x);
    (void)pr_map_del(&d->ids, x->id);
    pr_list_remove(&x->link);
    pr_buf_fini(&x->packet);
    pr_free(x);
    pr_resolver_direct_done(q, reply);
}

static bool answers(const struct exchange *x, struct pr_slice reply)
{
    struct pr_slice asked = pr_slice(x->packet.ptr + HEADER_BYTES, x->packet.len - HEADER_BYTES - OPT_BYTES);
    return (reply.ptr[2] & 0x80) != 0 && pr_slice_istarts(pr_slice_from(reply, HEADER_BYTES), asked);
}

static void on_stream_alloc(uv_handle_t *h, size_t wanted, uv_buf_t *ret)
{
    struct stream *s = h->data;
    (void)wanted;
    *ret = uv_buf_init(pr_buf_reserve(&s->in, EDNS_BYTES), EDNS_BYTES);
}

static void on_stream_read(uv_stream_t *h, ssize_t n, const uv_buf_t *buf)
{
    struct stream *s = h->data;
    (void)buf;
    s->in.len += n > 0 ? (size_t)n : 0;
    struct pr_slice rest = pr_buf_slice(&s->in), reply = {0};
    uint16_t len = 0;
    bool whole = pr_get_be16(&rest, &len) == 0 && pr_get_bytes(&rest, len, &reply) == 0;
    if (whole && len >= HEADER_BYTES && answers(s->exchange, reply))
        finish(s->resolver->direct, s->exchange, reply);
    else if (whole || n < 0)
        close_stream(s->exchange);
}

static void on_connect(uv_connect_t *c, int status)
{
    if (uv_is_closing((uv_handle_t *)c->handle))
        return;
    struct exchange *x = ((struct stream *)c->handle->data)->exchange;
    uint16_t len = htons((uint16_t)x->packet.len);
    uv_buf_t out[] = {uv_buf_init((char *)&len, sizeof len), uv_buf_init(x->packet.ptr, (unsigned)x->packet.len)};
    if (status != 0 || uv_try_write(c->handle, out, PR_ARRAY_LEN(out)) != (int)(sizeof len + x->packet.len) ||
        uv_read_start(c->handle, on_stream_alloc, on_stream_read) != 0)
        close_stream(x);
}

/* If it fails, the next truncated reply leads here again. */
static void open_stream(struct pr_resolver *r, struct exchange *x, const struct sockaddr *server)
{
    struct stream *s = x->stream = pr_new(struct stream);
    *s = (struct stream){.resolver = r, .exchange = x};
    (void)uv_tcp_init(r->loop, &s->tcp);
    s->tcp.data = s;
    r->handles++;
    if (uv_tcp_connect(&s->connect, &s->tcp, server, on_connect) != 0)
        close_stream(x);
}

static void on_alloc(uv_handle_t *h, size_t wanted, uv_buf_t *ret)
{
    struct resolver_direct *d = h->data;
    (void)wanted;
    *ret = uv_buf_init(d->datagram, sizeof d->datagram);
}

static void on_datagram(uv_udp_t *h, ssize_t len, const uv_buf_t *buf, const struct sockaddr *from, unsigned flags)
{
    enum { NOERROR = 0, NXDOMAIN = 3, TRUNCATED = 0x02 };
    struct resolver_direct *d = h->data;
    const union address *servers = d->resolver->servers;
    if (len < HEADER_BYTES || from == NULL || (flags & UV_UDP_PARTIAL) != 0)
        return;
    const unsigned char *header = (const unsigned char *)buf->base;
    struct pr_slice reply = pr_slice(buf->base, (size_t)len);
    struct exchange *x = pr_map_get(&d->ids, (uint64_t)header[0] << 8 | header[1]);
    struct first_server *first = &d->resolver->first;
    uint64_t now_ms = pr_clock_now().mono.ms;
    size_t i = 0, n = d->resolver->n_servers;
    while (i < n && !is_same(&servers[i], (const union address *)(const void *)from))
        i++;
    if (i == 0)
        *first = (struct first_server){0};
    if (i == n || x == NULL || !answers(x, reply))
        return;
    /* The first server may know names that the others deny, so one lost packet must not cost it its rank. */
    if (first->suspect && now_ms - first->asked_ms < d->resolver->o.timeout_ms)
        return;
    if ((header[2] & TRUNCATED) != 0) {
        if (x->stream == NULL)
            open_stream(d->resolver, x, from);
        return;
    }
    unsigned rcode = header[3] & 15U;
    x->failed |= 1U << i;
    if (rcode != NOERROR && rcode != NXDOMAIN && (x->failed | first->suspect) != (1U << n) - 1)
        return;
    note_answer(d->resolver, x, now_ms);
    finish(d, x, reply);
}

static void on_tick(uv_timer_t *t)
{
    struct resolver_direct *d = t->data;
    uint64_t now_ms = pr_clock_now().mono.ms;
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &d->exchanges) {
        struct exchange *x = pr_list_entry(it, struct exchange, link);
        if (!repeat(d, x, now_ms))
            finish(d, x, pr_slice(NULL, 0));
    }
    bool awaits_first = d->resolver->first.suspect && now_ms - d->sent_ms < d->resolver->o.timeout_ms;
    if (pr_list_empty(&d->exchanges) && !awaits_first)
        pr_resolver_direct_close(d->resolver);
}

static struct resolver_direct *direct_new(struct pr_resolver *r)
{
    struct resolver_direct *d = pr_new(struct resolver_direct);
    const union address anywhere[] = {{.four = {.sin_family = AF_INET}}, {.six = {.sin6_family = AF_INET6}}};
    d->resolver = r;
    pr_list_init(&d->exchanges);
    pr_map_init(&d->ids, pr_random_seed());
    for (size_t i = 0; i < PR_ARRAY_LEN(d->sockets); i++) {
        (void)uv_udp_init(r->loop, &d->sockets[i]);
        d->sockets[i].data = d;
        if (uv_udp_bind(&d->sockets[i], &anywhere[i].any, 0) == 0) /* otherwise its questions time out */
            (void)uv_udp_recv_start(&d->sockets[i], on_alloc, on_datagram);
        (void)uv_recv_buffer_size((uv_handle_t *)&d->sockets[i], &(int){RECEIVE_BYTES});
    }
    (void)uv_timer_init(r->loop, &d->tick);
    d->tick.data = d;
    (void)uv_timer_start(&d->tick, on_tick, TICK_MS, TICK_MS);
    d->handles = PR_ARRAY_LEN(d->sockets) + 1;
    r->handles++;
    return d;
}

bool pr_resolver_direct_ask(struct question *q)
{
    struct pr_resolver *r = q->resolver;
    uint64_t now_ms = pr_clock_now().mono.ms, pause_ms = r->o.timeout_ms;
    uint64_t deadline_ms = q->sent_ms + (pause_ms << r->o.tries) - pause_ms;
    if (q->sends >= r->o.tries && now_ms + pause_ms / 2 >= deadline_ms)
        return false;
    deadline_ms = PR_MAX(deadline_ms, now_ms + pause_ms);
    struct resolver_direct *d = r->direct = r->direct != NULL ? r->direct : direct_new(r);
    struct exchange *x = pr_new(struct exchange);
    *x = (struct exchange){.question = q, .sent_ms = q->sent_ms, .deadline_ms = deadline_ms};
    do
        pr_random_bytes(&x->id, sizeof x->id);
    while (pr_map_get(&d->ids, x->id) != NULL);
    (void)pr_map_put(&d->ids, x->id, x);
    pr_list_init(&x->link);
    pr_list_push_back(&d->exchanges, &x->link);
    pr_resolver_write_packet(q, x->id, &x->packet);
    if (q->sends > 0)
        return repeat(d, x, now_ms);
    x->pause_ms = pause_ms;
    send_packet(d, x, now_ms);
    return true;
}

static void on_closed(uv_handle_t *h)
{
    struct resolver_direct *d = h->data;
    struct pr_resolver *r = d->resolver;
    if (--d->handles > 0)
        return;
    pr_free(d);
    pr_resolver_handle_closed(r);
}

void pr_resolver_direct_close(struct pr_resolver *r)
{
    struct resolver_direct *d = r->direct;
    if (d == NULL)
        return;
    r->direct = NULL;
    for (struct pr_list *it; (it = pr_list_first(&d->exchanges)) != NULL;)
        finish(d, pr_list_entry(it, struct exchange, link), pr_slice(NULL, 0));
    pr_map_fini(&d->ids);
    for (size_t i = 0; i < PR_ARRAY_LEN(d->sockets); i++)
        uv_close((uv_handle_t *)&d->sockets[i], on_closed);
    uv_close((uv_handle_t *)&d->tick, on_closed);
}
