/* bench_relay - the least that an MTA must do, to measure what this machine allows any of them.
 *
 * usage: bench_relay LOG_FILE
 *
 * It listens on 127.0.0.1:2500, writes each message to the disk before it answers 250, and passes it to the sink at 127.0.0.2:2525
 * over connections that stay open. One thread does both dialogues; others write whatever waits with one direct, synchronous write.
 * It is no MTA: it checks no command, looks at the last five octets of a content only, keeps no state and writes no log. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/list.h"
#include "common/base/slice.h"

enum { HOPS = 50, WRITERS = 4, BLOCK = 4096, WRITE_MAX = 1 << 20, WORTH_A_WRITE = 256 << 10, LOG_SIZE = 256 << 20, READ_MIN = 64 << 10 };
enum { HUGE_PAGE = 2 << 20 }; /* the disk takes a write from one faster, as from Postrider */

struct peer;

struct message {
    struct pr_list link;
    struct peer *client;
    struct pr_buf envelope, content;
    size_t commands;
};

struct peer {
    struct pr_list link; /* of idle hops */
    int fd;
    bool hop, in_data, blocked;
    size_t replies; /* that the sink owes */
    size_t sent;
    struct message *message;
};

struct relay {
    int epoll, listener, stored_fd, log;
    struct pr_list idle, queue, unused;
    pthread_mutex_t lock; /* of the rest */
    pthread_cond_t wake;
    struct pr_list waiting, stored;
    size_t waiting_bytes, offset;
    unsigned writing;
};

static void must(bool ok, const char *what)
{
    if (ok)
        return;
    perror(what);
    exit(1);
}

static void say(int fd, struct pr_slice s) { must(write(fd, s.ptr, s.len) == (ssize_t)s.len, "write"); }

static struct message *take(struct pr_list *from)
{
    struct pr_list *first = pr_list_pop_front(from);
    return first == NULL ? NULL : pr_list_entry(first, struct message, link);
}

static void move_all(struct pr_list *from, struct pr_list *to)
{
    for (struct message *m; (m = take(from)) != NULL;)
        pr_list_push_back(to, &m->link);
}

/* ---- the disk ---- */

static bool worth_writing(const struct relay *r)
{
    return r->waiting_bytes >= (r->writing == 0 ? 1U : WORTH_A_WRITE);
}

static void write_blocks(struct relay *r, const char *blocks, size_t len)
{
    len = (len + BLOCK - 1) / BLOCK * BLOCK;
    pthread_mutex_lock(&r->lock);
    size_t at = r->offset + len > LOG_SIZE ? 0 : r->offset;
    r->offset = at + len;
    pthread_mutex_unlock(&r->lock);
    must(pwrite(r->log, blocks, len, (off_t)at) == (ssize_t)len, "pwrite");
}

static void write_messages(struct relay *r, struct pr_list *batch, char *blocks)
{
    struct pr_list *it, *tmp;
    size_t len = 0;
    pr_list_foreach(it, tmp, batch)
        for (struct pr_slice rest = pr_buf_slice(&pr_list_entry(it, struct message, link)->content); rest.len > 0;) {
            struct pr_slice part = pr_slice_head(rest, WRITE_MAX - len);
            memcpy(blocks + len, part.ptr, part.len);
            rest = pr_slice_from(rest, part.len);
            if ((len += part.len) == WRITE_MAX) {
                write_blocks(r, blocks, len);
                len = 0;
            }
        }
    if (len > 0)
        write_blocks(r, blocks, len);
}

static void *writer(void *data)
{
    struct relay *r = data;
    char *blocks = aligned_alloc(HUGE_PAGE, HUGE_PAGE);
    (void)madvise(blocks, HUGE_PAGE, MADV_HUGEPAGE);
    struct pr_list batch;
    pr_list_init(&batch);
    pthread_mutex_lock(&r->lock);
    for (;;) {
        while (!worth_writing(r))
            pthread_cond_wait(&r->wake, &r->lock);
        for (size_t len = 0; r->waiting_bytes > 0;) {
            size_t next = pr_list_entry(r->waiting.next, struct message, link)->content.len;
            if (len > 0 && len + next > WRITE_MAX)
                break;
            pr_list_push_back(&batch, &take(&r->waiting)->link);
            len += next;
            r->waiting_bytes -= next;
        }
        r->writing++;
        if (worth_writing(r))
            pthread_cond_signal(&r->wake);
        pthread_mutex_unlock(&r->lock);
        write_messages(r, &batch, blocks);
        pthread_mutex_lock(&r->lock);
        r->writing--;
        move_all(&batch, &r->stored);
        (void)eventfd_write(r->stored_fd, 1);
    }
    return NULL;
}

/* Filled once, so that a write changes no block map. */
static void open_log(struct relay *r, const char *path)
{
    char *zeros = aligned_alloc(BLOCK, WRITE_MAX);
    memset(zeros, 0, WRITE_MAX);
    must((r->log = open(path, O_WRONLY | O_CREAT | O_DIRECT | O_DSYNC, 0600)) >= 0, path);
    for (size_t at = 0; at < LOG_SIZE; at += WRITE_MAX)
        write_blocks(r, zeros, WRITE_MAX);
    free(zeros);
}

/* ---- sockets ---- */

static void watch(struct relay *r, int op, int fd, void *data, uint32_t events)
{
    must(epoll_ctl(r->epoll, op, fd, &(struct epoll_event){.events = events, .data.ptr = data}) == 0, "epoll_ctl");
}

static struct peer *peer_new(struct relay *r, int fd)
{
    struct peer *p = pr_new(struct peer);
    p->fd = fd;
    pr_list_init(&p->link);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    watch(r, EPOLL_CTL_ADD, fd, p, EPOLLIN);
    return p;
}

static void dispatch(struct relay *r)
{
    while (!pr_list_empty(&r->idle) && !pr_list_empty(&r->queue)) {
        struct peer *p = pr_list_entry(pr_list_pop_front(&r->idle), struct peer, link);
        p->message = take(&r->queue);
        p->replies = p->message->commands;
        p->in_data = false;
        say(p->fd, pr_buf_slice(&p->message->envelope));
    }
}

static void send_content(struct relay *r, struct peer *p)
{
    const struct pr_buf *b = &p->message->content;
    ssize_t n = send(p->fd, b->ptr + p->sent, b->len - p->sent, MSG_DONTWAIT);
    p->sent += n > 0 ? (size_t)n : 0;
    if (p->blocked != (p->sent < b->len))
        watch(r, EPOLL_CTL_MOD, p->fd, p, p->blocked ? EPOLLIN : EPOLLOUT);
    p->blocked = p->sent < b->len;
}

static void on_hop(struct relay *r, struct peer *p)
{
    char in[4096];
    if (p->blocked) {
        send_content(r, p);
        return;
    }
    ssize_t n = read(p->fd, in, sizeof in);
    if (n <= 0)
        exit(0); /* the run is over */
    for (ssize_t i = 0; i < n; i++)
        p->replies -= in[i] == '\n';
    if (p->replies > 0)
        return;
    if (p->message != NULL && !p->in_data) {
        p->in_data = true;
        p->replies = 1;
        p->sent = 0;
        send_content(r, p);
        return;
    }
    if (p->message != NULL)
        pr_list_push_front(&r->unused, &p->message->link);
    p->message = NULL;
    pr_list_push_front(&r->idle, &p->link);
    dispatch(r);
}

static void on_stored(struct relay *r)
{
    struct pr_list stored;
    eventfd_t count;
    pr_list_init(&stored);
    (void)eventfd_read(r->stored_fd, &count);
    pthread_mutex_lock(&r->lock);
    move_all(&r->stored, &stored);
    pthread_mutex_unlock(&r->lock);
    for (struct message *m; (m = take(&stored)) != NULL;) {
        say(m->client->fd, PR_SLICE_LIT("250 Ok\r\n"));
        pr_list_push_back(&r->queue, &m->link);
    }
    dispatch(r);
}

static void on_content(struct relay *r, struct peer *p)
{
    struct message *m = p->message;
    struct pr_buf *b = &m->content;
    (void)pr_buf_reserve(b, READ_MIN);
    ssize_t n = read(p->fd, b->ptr + b->len, b->cap - b->len);
    must(n > 0, "a client");
    b->len += (size_t)n;
    if (b->len < 5 || memcmp(b->ptr + b->len - 5, "\r\n.\r\n", 5) != 0)
        return;
    p->in_data = false;
    p->message = NULL;
    pthread_mutex_lock(&r->lock);
    pr_list_push_back(&r->waiting, &m->link);
    r->waiting_bytes += b->len;
    if (worth_writing(r))
        pthread_cond_signal(&r->wake);
    pthread_mutex_unlock(&r->lock);
}

static struct message *message_new(struct relay *r, struct peer *client)
{
    struct message *m = take(&r->unused);
    if (m == NULL) {
        m = pr_new(struct message);
        pr_list_init(&m->link);
    }
    m->client = client;
    m->commands = m->envelope.len = m->content.len = 0;
    return m;
}

/* The client does not pipeline: a read is one command. */
static void on_command(struct relay *r, struct peer *p)
{
    char in[1024];
    ssize_t n = read(p->fd, in, sizeof in);
    struct pr_slice line = pr_slice(in, n > 0 ? (size_t)n : 0);
    if (n <= 0) {
        (void)close(p->fd);
        pr_free(p);
        return;
    }
    if (pr_slice_starts(line, PR_SLICE_LIT("MAIL")))
        p->message = message_new(r, p);
    if (p->message != NULL) {
        pr_buf_add(&p->message->envelope, line);
        p->message->commands++;
    }
    p->in_data = pr_slice_starts(line, PR_SLICE_LIT("DATA"));
    const char *reply = p->in_data ? "354 Go\r\n" : pr_slice_starts(line, PR_SLICE_LIT("QUIT")) ? "221 Bye\r\n" : "250 Ok\r\n";
    (void)send(p->fd, reply, strlen(reply), MSG_NOSIGNAL);
}

static struct sockaddr_in loopback(uint32_t host, uint16_t port)
{
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(0x7f000000 | host)};
}

static void open_sockets(struct relay *r)
{
    struct sockaddr_in here = loopback(1, 2500), sink = loopback(2, 2525);
    for (int i = 0; i < HOPS; i++) {
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        must(connect(fd, (struct sockaddr *)&sink, sizeof sink) == 0, "connect");
        struct peer *p = peer_new(r, fd);
        p->hop = true;
        p->replies = 1;
    }
    r->listener = socket(AF_INET, SOCK_STREAM, 0);
    (void)setsockopt(r->listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    must(bind(r->listener, (struct sockaddr *)&here, sizeof here) == 0 && listen(r->listener, 4096) == 0, "listen");
    watch(r, EPOLL_CTL_ADD, r->listener, &r->listener, EPOLLIN);
}

static void on_event(struct relay *r, void *data)
{
    struct peer *p = data;
    if (data == &r->listener)
        say(peer_new(r, accept(r->listener, NULL, NULL))->fd, PR_SLICE_LIT("220 relay\r\n"));
    else if (data == &r->stored_fd)
        on_stored(r);
    else if (p->hop)
        on_hop(r, p);
    else if (p->in_data)
        on_content(r, p);
    else
        on_command(r, p);
}

int main(int argc, char **argv)
{
    struct relay r = {.epoll = epoll_create1(0), .stored_fd = eventfd(0, EFD_NONBLOCK), .lock = PTHREAD_MUTEX_INITIALIZER, .wake = PTHREAD_COND_INITIALIZER};
    struct pr_list *lists[] = {&r.idle, &r.queue, &r.unused, &r.waiting, &r.stored};
    struct epoll_event events[256];
    pthread_t thread;
    if (argc != 2) {
        (void)fprintf(stderr, "usage: bench_relay LOG_FILE\n");
        return 2;
    }
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        pr_list_init(lists[i]);
    open_log(&r, argv[1]);
    open_sockets(&r);
    watch(&r, EPOLL_CTL_ADD, r.stored_fd, &r.stored_fd, EPOLLIN);
    for (int i = 0; i < WRITERS; i++)
        must(pthread_create(&thread, NULL, writer, &r) == 0, "pthread_create");
    for (;;)
        for (int i = 0, n = epoll_wait(r.epoll, events, 256, -1); i < n; i++)
            on_event(&r, events[i].data.ptr);
}
