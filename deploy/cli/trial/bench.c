#include "deploy/cli/trial/bench.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/mail/mime/header.h"
#include "common/net/client/socket.h"
#include "common/sys/clock.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/trial/load_client.h"
#include "deploy/cli/trial/tally.h"

enum {
    TICK_MS = 100,
    RETRY_MS = 100,
    CONNECT_MS = 2000,
    REPLY_MS = 60000,
    DRAIN_MS = 5000,
    RECIPIENTS = 1000,
    LINE = 76
};

struct slot {
    struct load_client client;
    int fd;           /* -1: not connected */
    uint64_t serial;  /* number of the present message; UINT64_MAX: none */
    uint64_t sent_us; /* when the whole message had been sent; 0: not yet */
    uint64_t at_ms;   /* when connected, the time to give up; otherwise the time to connect */
};

struct bench {
    const struct bench_plan *plan;
    struct bench_result *result;
    struct slot *slots;
    struct pr_buf body;
    uint64_t next;           /* number of the next message */
    uint64_t end;            /* number after the last message */
    uint64_t taken_ms;       /* when a message was last accepted */
    uint64_t drain_until_ms; /* after a stop, the latest time for outstanding replies */
    bool over;
};

void cli_bench_result_fini(struct bench_result *r) { pr_buf_fini(&r->refusal); }

static void make_body(size_t size, struct pr_buf *out)
{
    static const char words[] = "Postrider carries this line from the ingress through the queue to the sink. ";
    (void)pr_buf_reserve(out, size + LINE + 2);
    do {
        pr_buf_add(out,
                   pr_slice_head(pr_slice_str(words), PR_MIN((size_t)LINE, size > out->len ? size - out->len : 1)));
        pr_buf_str(out, "\r\n");
    } while (out->len < size);
}

static void next_message(struct bench *b, struct slot *s)
{
    const struct bench_plan *p = b->plan;
    struct pr_buf from = {0}, to = {0}, header = {0};
    if (p->sender != NULL)
        pr_buf_str(&from, p->sender);
    else
        cli_tally_sender(p->run, s->serial, &from);
    if (p->recipient != NULL)
        pr_buf_str(&to, p->recipient);
    else /* no address twice, because one that has bounced is suppressed */
        pr_buf_printf(&to, "user%llu=%llx.%llu@" TALLY_DOMAIN, (unsigned long long)(s->serial % RECIPIENTS),
                      (unsigned long long)p->run, (unsigned long long)s->serial);
    pr_buf_printf(&header, "From: <%s>\r\nTo: <%s>\r\nSubject: %s %llu\r\nMessage-ID: <%llx.%llu@%s>\r\nDate: ",
                  pr_buf_cstr(&from), pr_buf_cstr(&to), p->subject, (unsigned long long)s->serial + 1,
                  (unsigned long long)p->run, (unsigned long long)s->serial, p->helo);
    pr_mail_date_format((pr_wall){cli_wall_ms()}, &header);
    pr_buf_str(&header, "\r\n");
    cli_load_client_message(&s->client, pr_buf_cstr(&from), pr_buf_cstr(&to), pr_buf_slice(&header),
                            pr_buf_slice(&b->body));
    s->sent_us = 0;
    pr_buf_fini(&from);
    pr_buf_fini(&to);
    pr_buf_fini(&header);
}

/* Closes the connection; its unfinished message is sent again over the next one. */
static void hang_up(struct bench *b, struct slot *s)
{
    if (s->serial != UINT64_MAX && s->client.stage != LOAD_IDLE) {
        b->result->again++;
        b->result->unsure += s->sent_us != 0;
    }
    cli_load_client_fini(&s->client);
    (void)close(s->fd);
    s->fd = -1;
    s->at_ms = cli_now_ms() + RETRY_MS;
}

static void connect_slot(struct bench *b, struct slot *s)
{
    const char *why;
    if (pr_socket_connect(PR_SOCKET_OURS(b->plan->to), PR_MIN(b->plan->deadline_ms, cli_now_ms() + CONNECT_MS), &s->fd, &why) != PR_OK) {
        s->at_ms = cli_now_ms() + RETRY_MS;
        return;
    }
    s->at_ms = cli_now_ms() + REPLY_MS;
    cli_load_client_init(&s->client);
}

/* Gives a message to a connection that has none, or closes it if no message is left. */
static void give_work(struct bench *b, struct slot *s)
{
    if (s->serial == UINT64_MAX && b->next < b->end)
        s->serial = b->next++;
    if (s->serial != UINT64_MAX) {
        next_message(b, s);
        return;
    }
    (void)!send(s->fd, "QUIT\r\n", 6, MSG_NOSIGNAL);
    hang_up(b, s);
    s->at_ms = UINT64_MAX;
}

static void on_taken(struct bench *b, struct slot *s)
{
    struct bench_result *r = b->result;
    uint64_t now = cli_now_ms();
    cli_percentiles_add(&r->us, pr_clock_us() - s->sent_us);
    r->taken++;
    r->pause_ms = PR_MAX(r->pause_ms, now - b->taken_ms);
    b->taken_ms = now;
    b->over = r->taken == b->end;
    s->serial = UINT64_MAX;
    s->at_ms = now + REPLY_MS;
}

static void on_refused(struct bench *b, const struct slot *s)
{
    struct pr_buf *out = &b->result->refusal;
    pr_buf_clear(out);
    pr_buf_printf(out, "%u %.*s", (unsigned)s->client.parser.code, PR_SLICE_ARG(pr_buf_slice(&s->client.parser.text)));
    b->over = true;
}

static void read_some(struct bench *b, struct slot *s)
{
    char bytes[16384];
    ssize_t n = recv(s->fd, bytes, sizeof bytes, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    struct pr_slice in = pr_slice(bytes, n > 0 ? (size_t)n : 0);
    bool broken = n <= 0;
    while (in.len > 0 && !broken && !b->over) {
        size_t used;
        enum load_result r = cli_load_client_receive(&s->client, in, b->plan->helo, &used);
        in = pr_slice_from(in, used);
        if (r == LOAD_TAKEN)
            on_taken(b, s);
        else if (r == LOAD_REFUSED)
            on_refused(b, s);
        broken = s->client.stage == LOAD_OVER;
        if (s->client.stage == LOAD_IDLE && s->client.parser.done && !b->over)
            give_work(b, s);
        broken = broken || s->fd < 0;
    }
    if (s->fd >= 0 && broken)
        hang_up(b, s);
}

static void write_some(struct bench *b, struct slot *s)
{
    struct load_client *c = &s->client;
    for (cli_load_client_fill(c); c->out.len > 0; cli_load_client_fill(c)) {
        ssize_t n = send(s->fd, c->out.ptr, c->out.len, MSG_NOSIGNAL);
        if (n < 0 && errno != EAGAIN && errno != EINTR) {
            hang_up(b, s);
            return;
        }
        if (n <= 0)
            return;
        pr_buf_consume(&c->out, (size_t)n);
    }
    if (s->sent_us == 0 && cli_load_client_unsure(c))
        s->sent_us = pr_clock_us();
}

static void serve(struct bench *b, struct slot *s, short events)
{
    if (s->fd >= 0 && (events & (POLLIN | POLLHUP | POLLERR)))
        read_some(b, s);
    if (s->fd >= 0 && !b->over)
        write_some(b, s);
    if (b->over || cli_now_ms() < s->at_ms)
        return;
    if (s->fd >= 0)
        hang_up(b, s);
    else if (s->serial != UINT64_MAX || b->next < b->end)
        connect_slot(b, s);
}

static int next_wait(const struct bench *b, uint64_t tick_at_ms)
{
    uint64_t at = tick_at_ms, now = cli_now_ms();
    for (size_t i = 0; i < b->plan->connections; i++)
        at = PR_MIN(at, b->slots[i].at_ms);
    return at > now ? (int)(at - now) : 0;
}

/* Sends no new messages but waits for outstanding replies, so that every message counts as accepted or not. */
static void stop_early(struct bench *b, uint64_t now_ms)
{
    if (!b->result->stopped)
        b->drain_until_ms = now_ms + DRAIN_MS;
    b->result->stopped = true;
    b->end = b->next;
    b->over = b->result->taken == b->end || now_ms >= b->drain_until_ms;
}

static void wait_and_serve(struct bench *b, struct pollfd *fds, uint64_t tick_at_ms)
{
    const struct bench_plan *p = b->plan;
    for (size_t i = 0; i < p->connections; i++) {
        const struct slot *s = &b->slots[i];
        bool writes = s->fd >= 0 && (s->client.out.len > 0 || s->client.end_due);
        fds[i] = (struct pollfd){.fd = s->fd, .events = (short)(POLLIN | (writes ? POLLOUT : 0))};
    }
    fds[p->connections] = (struct pollfd){.fd = b->result->stopped ? -1 : p->stop_fd, .events = POLLIN};
    (void)poll(fds, p->connections + 1, next_wait(b, tick_at_ms));
    for (size_t i = 0; i < p->connections && !b->over; i++)
        serve(b, &b->slots[i], fds[i].revents);
}

static void run(struct bench *b, struct pollfd *fds)
{
    const struct bench_plan *p = b->plan;
    uint64_t tick_at = 0;
    while (!b->over) {
        wait_and_serve(b, fds, tick_at);
        uint64_t now = cli_now_ms();
        bool stop = fds[p->connections].revents != 0 || now >= p->deadline_ms || now - b->taken_ms >= BENCH_STALL_MS;
        if (!b->over && (stop || b->result->stopped))
            stop_early(b, now);
        if (now < tick_at && !b->over)
            continue;
        tick_at = now + TICK_MS;
        p->tick(p->data, b->result);
    }
}

void cli_bench_send(const struct bench_plan *plan, struct bench_result *ret)
{
    uint64_t start = cli_now_ms();
    *ret = (struct bench_result){0};
    struct bench b = {.plan = plan, .result = ret, .taken_ms = start, .end = plan->messages};
    struct pollfd *fds = pr_calloc(plan->connections + 1, sizeof *fds);
    b.slots = pr_calloc(plan->connections, sizeof *b.slots);
    make_body(plan->size_bytes, &b.body);
    for (size_t i = 0; i < plan->connections; i++)
        b.slots[i] = (struct slot){.fd = -1, .serial = UINT64_MAX};
    run(&b, fds);
    ret->took_ms = b.taken_ms - start;
    for (size_t i = 0; i < plan->connections; i++)
        if (b.slots[i].fd >= 0) {
            if (b.slots[i].client.stage == LOAD_IDLE)
                (void)!send(b.slots[i].fd, "QUIT\r\n", 6, MSG_NOSIGNAL);
            cli_load_client_fini(&b.slots[i].client);
            (void)close(b.slots[i].fd);
        }
    pr_buf_fini(&b.body);
    pr_free(b.slots);
    pr_free(fds);
}
