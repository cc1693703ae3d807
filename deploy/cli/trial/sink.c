#include "deploy/cli/trial/sink.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "deploy/cli/base/cli.h"
#include "ingress/core/session.h"

enum { READ_BYTES = 65536, MESSAGE_MAX = 32 << 20 };

struct conn {
    struct sink *sink;
    int fd;
    struct ing_session *session;
    struct pr_buf out;
    bool paused, closing, commit_due;
    uint64_t commit_at_ms; /* cli_now_ms: when the message is answered */
    uint64_t connected_ms;
    char client[INET6_ADDRSTRLEN];
    struct caught *message; /* the message being received */
    struct pr_buf *reply;   /* the field that gets the next reply */
};

struct sink {
    int listen_fd;
    struct sink_parts parts;
    struct ing_options options;
    struct conn *conns[SINK_CONNECTIONS_MAX];
    size_t n;
    uint64_t sequence; /* of queue ids */
    unsigned manner;   /* the manner that the connections have */
};

static void on_send(void *data, struct pr_slice bytes)
{
    struct conn *c = data;
    pr_buf_add(&c->out, bytes);
    if (c->reply != NULL)
        pr_buf_add(c->reply, bytes);
}

/* Called only if the sink's manner offers STARTTLS. */
static void on_start_tls(void *data) { ((struct conn *)data)->closing = true; }

static void on_pause(void *data) { ((struct conn *)data)->paused = true; }

static void on_resume(void *data) { ((struct conn *)data)->paused = false; }

static void on_close(void *data, enum ing_close_reason reason)
{
    (void)reason;
    ((struct conn *)data)->closing = true;
}

static bool on_reserve(void *data, size_t bytes)
{
    (void)data;
    (void)bytes;
    return true;
}

static enum ing_spool_status on_spool_check(void *data, uint64_t size_bytes)
{
    (void)data;
    return size_bytes > MESSAGE_MAX ? ING_SPOOL_INVALID : ING_SPOOL_OK;
}

static enum ing_spool_status on_spool_open(void *data, uint64_t size_bytes, struct pr_slice *ret_id)
{
    struct conn *c = data;
    (void)size_bytes;
    cli_caught_free(c->message);
    c->message = pr_new(struct caught);
    c->message->mail_ms = cli_wall_ms();
    *ret_id = PR_SLICE_LIT("sink");
    return ING_SPOOL_OK;
}

static bool on_spool_append(void *data, struct pr_buf *chunk)
{
    struct conn *c = data;
    pr_buf_add(&c->message->content, pr_buf_slice(chunk));
    pr_buf_fini(chunk); /* taken, its memory too */
    return true;
}

static char *dup_slice(struct pr_slice s)
{
    return pr_strndup(s.ptr == NULL ? "" : s.ptr, s.len);
}

static void on_spool_commit(void *data, const struct mail_envelope *e, struct pr_buf *last)
{
    struct conn *c = data;
    struct caught *m = c->message;
    (void)on_spool_append(c, last);
    m->connected_ms = c->connected_ms;
    m->client = pr_strdup(c->client);
    m->helo = dup_slice(e->helo);
    m->protocol = dup_slice(e->protocol);
    m->sender = dup_slice(e->sender);
    m->recipients = json_array();
    for (size_t g = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++) {
            struct pr_slice a = e->groups[g].rcpts[i].address;
            (void)json_array_append_new(m->recipients, json_stringn(a.ptr, a.len));
        }
    /* The answer follows as a separate event after this step. */
    c->commit_due = true;
    c->commit_at_ms = cli_now_ms() + cli_manners_reply_ms(c->sink->parts.manners);
}

static void on_spool_abort(void *data)
{
    struct conn *c = data;
    cli_caught_free(c->message);
    c->message = NULL;
    c->commit_due = false;
}

static const struct ing_verdict *on_ask(void *data, const struct ing_question *question)
{
    const struct conn *c = data;
    struct manner_client client = {.address = pr_slice_str(c->client)};
    for (size_t i = 0; question->stage == ING_AT_CONNECT && i < c->sink->n; i++) {
        const struct conn *other = c->sink->conns[i];
        client.open += other != c && !other->closing && strcmp(other->client, c->client) == 0;
    }
    return cli_manners_judge(c->sink->parts.manners, question, &client, cli_wall_ms());
}

static void on_ask_abort(void *data) { (void)data; }

static const struct ing_ops ops = {
    .send = on_send,
    .start_tls = on_start_tls,
    .pause = on_pause,
    .resume = on_resume,
    .close = on_close,
    .reserve = on_reserve,
    .spool_check = on_spool_check,
    .spool_open = on_spool_open,
    .spool_append = on_spool_append,
    .spool_commit = on_spool_commit,
    .spool_abort = on_spool_abort,
    .ask = on_ask,
    .ask_abort = on_ask_abort,
};

static void count(const struct conn *c, const struct caught *m)
{
    size_t i;
    json_t *to;
    json_array_foreach(m->recipients, i, to) cli_tally_note(c->sink->parts.tally, pr_slice_str(m->sender),
                                                            pr_slice_str(json_string_value(to)), m->received_ms);
}

/* Stores the message and lets the session answer 250, unless the manner refuses it. */
static void commit(struct conn *c)
{
    struct pr_buf id = {0}, reply = {0};
    struct caught *m = c->message;
    const struct ing_verdict *v = cli_manners_judge_content(c->sink->parts.manners, pr_buf_slice(&m->content), cli_wall_ms());
    if (v->reply != NULL) {
        struct ing_event no = {.kind = ING_EV_COMMITTED, .now = pr_clock_now(), .status = ING_SPOOL_INVALID, .reply = v->reply};
        on_spool_abort(c);
        ing_session_step(c->session, &no);
        return;
    }
    c->commit_due = false;
    c->message = NULL;
    pr_buf_printf(&id, "sink-%llu", (unsigned long long)++c->sink->sequence);
    struct ing_event ev = {.kind = ING_EV_COMMITTED, .now = pr_clock_now(), .status = ING_SPOOL_OK, .id = pr_buf_slice(&id)};
    c->reply = &reply;
    ing_session_step(c->session, &ev);
    c->reply = NULL;
    struct pr_slice line = pr_slice_head(pr_buf_slice(&reply), pr_slice_find(pr_buf_slice(&reply), '\r'));
    m->reply = dup_slice(line);
    m->received_ms = cli_wall_ms();
    count(c, m);
    (void)cli_mailbox_add(c->sink->parts.mailbox, m);
    pr_buf_fini(&id);
    pr_buf_fini(&reply);
}

static void commit_when_due(struct conn *c)
{
    while (c->commit_due && cli_now_ms() >= c->commit_at_ms)
        commit(c);
}

static void step(struct conn *c, enum ing_event_kind kind, struct pr_slice bytes)
{
    struct ing_event ev = {.kind = kind, .now = pr_clock_now(), .bytes = bytes};
    ing_session_step(c->session, &ev);
    commit_when_due(c);
}

static void conn_free(struct conn *c)
{
    ing_session_free(c->session);
    cli_caught_free(c->message);
    pr_buf_fini(&c->out);
    (void)close(c->fd);
    pr_free(c);
}

static void accept_one(struct sink *s)
{
    struct sockaddr_storage address = {0};
    socklen_t len = sizeof address;
    int fd = accept4(s->listen_fd, (struct sockaddr *)&address, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0)
        return;
    struct conn *c = pr_new(struct conn);
    c->sink = s;
    c->fd = fd;
    c->connected_ms = cli_wall_ms();
    if (getnameinfo((const struct sockaddr *)&address, len, c->client, sizeof c->client, NULL, 0, NI_NUMERICHOST) != 0)
        c->client[0] = '\0';
    struct ing_peer peer = {.address = pr_slice_str(c->client), .trusted = true};
    c->session = ing_session_new(&s->options, &ops, c, &peer);
    s->parts.manners->open = 0;
    for (size_t i = 0; i < s->n; i++)
        s->parts.manners->open += !s->conns[i]->closing;
    s->conns[s->n++] = c;
    step(c, ING_EV_CONNECTED, (struct pr_slice){NULL, 0});
}

static void read_some(struct conn *c)
{
    char bytes[READ_BYTES];
    ssize_t n = recv(c->fd, bytes, sizeof bytes, 0);
    if (n > 0)
        step(c, ING_EV_BYTES, pr_slice(bytes, (size_t)n));
    else if (n == 0)
        step(c, ING_EV_EOF, (struct pr_slice){NULL, 0});
    else if (errno != EAGAIN && errno != EINTR)
        c->closing = true;
}

static void write_some(struct conn *c)
{
    while (c->out.len > 0) {
        ssize_t n = send(c->fd, c->out.ptr, c->out.len, MSG_NOSIGNAL);
        if (n <= 0) {
            if (errno != EAGAIN && errno != EINTR) {
                pr_buf_clear(&c->out);
                c->closing = true;
            }
            return;
        }
        pr_buf_consume(&c->out, (size_t)n);
    }
}

static void serve_conn(struct conn *c, short events)
{
    if (!c->closing && pr_clock_now().mono.ms >= ing_session_deadline(c->session).ms)
        step(c, ING_EV_DEADLINE, (struct pr_slice){NULL, 0});
    commit_when_due(c);
    if (!c->closing && !c->paused && (events & (POLLIN | POLLHUP | POLLERR)))
        read_some(c);
    write_some(c);
}

/* Milliseconds until the first deadline. */
static int next_wait(const struct sink *s)
{
    uint64_t at = UINT64_MAX, t = cli_now_ms();
    for (size_t i = 0; i < s->n; i++) {
        const struct conn *c = s->conns[i];
        at = PR_MIN(at, ing_session_deadline(c->session).ms);
        if (c->commit_due)
            at = PR_MIN(at, c->commit_at_ms);
    }
    if (at <= t)
        return 0;
    return at - t > 60000 ? 60000 : (int)(at - t);
}

static void remove_closed(struct sink *s)
{
    for (size_t i = s->n; i-- > 0;)
        if (s->conns[i]->closing && s->conns[i]->out.len == 0) {
            conn_free(s->conns[i]);
            s->conns[i] = s->conns[--s->n];
        }
}

enum manner cli_sink_manner(const char *name)
{
    enum manner m = name == NULL ? MANNER_GOOD : cli_manner_find(name);
    if (m == MANNER_NR) {
        struct pr_buf names = {0};
        cli_manner_names(&names);
        (void)cli_fail(CLI_USAGE, "a sink behaves in one of these ways: %s; not \"%s\"", pr_buf_cstr(&names), name);
        pr_buf_fini(&names);
    }
    return m;
}

struct sink *cli_sink_new(int listen_fd, const struct sink_parts *parts)
{
    struct sink *s = pr_new(struct sink);
    s->listen_fd = listen_fd;
    s->parts = *parts;
    ing_options_init(&s->options);
    s->options.hostname = PR_SLICE_LIT("sink.localhost");
    s->options.message_size_max = MESSAGE_MAX;
    s->options.asks = MANNER_ASKS;
    /* Refusals that the manner causes must not count as the client's errors. */
    s->options.errors_soft = s->options.errors_hard = UINT_MAX;
    return s;
}

void cli_sink_free(struct sink *s)
{
    if (s == NULL)
        return;
    while (s->n > 0)
        conn_free(s->conns[--s->n]);
    (void)close(s->listen_fd);
    pr_free(s);
}

/* Applies a new manner; closes the connections that began with the old one, so that clients connect again. */
static void take_manner(struct sink *s)
{
    unsigned now = atomic_load(&s->parts.manners->now);
    if (now == s->manner)
        return;
    s->manner = now;
    s->options.starttls = now == MANNER_TLS;
    for (size_t i = 0; i < s->n; i++)
        if (!s->conns[i]->closing)
            step(s->conns[i], ING_EV_SHUTDOWN, (struct pr_slice){NULL, 0});
}

void cli_sink_serve(struct sink *s, int stop_fd)
{
    struct pollfd *fds = pr_calloc(SINK_CONNECTIONS_MAX + 2, sizeof *fds);
    for (;;) {
        fds[0] = (struct pollfd){.fd = stop_fd, .events = POLLIN};
        /* At the limit accept no more connections; new ones wait in the kernel's queue. */
        fds[1] = (struct pollfd){.fd = s->n < SINK_CONNECTIONS_MAX ? s->listen_fd : -1, .events = POLLIN};
        size_t n = s->n;
        for (size_t i = 0; i < n; i++) {
            const struct conn *c = s->conns[i];
            short want = c->out.len > 0 ? POLLOUT : 0;
            fds[i + 2] = (struct pollfd){.fd = c->fd, .events = c->paused || c->closing ? want : (short)(want | POLLIN)};
        }
        (void)poll(fds, (nfds_t)(n + 2), next_wait(s));
        take_manner(s);
        if (fds[0].revents != 0)
            break;
        for (size_t i = 0; i < n; i++)
            serve_conn(s->conns[i], fds[i + 2].revents);
        remove_closed(s);
        if (fds[1].revents & POLLIN)
            accept_one(s);
    }
    pr_free(fds);
}
