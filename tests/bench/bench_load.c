/* bench_load - SMTP load generator for measurements: one thread, epoll, loopback only.
 *
 * usage: bench_load ADDRESS PORT SESSIONS MESSAGES BYTES RECIPIENTS RATE PER_CONNECTION DOMAIN [LOGIN:PASSWORD]
 *
 * DOMAIN "d*100.example" stands for d0.example to d99.example, which get messages in turn. RATE 0 sends as fast as it can. Otherwise arrivals are open loop: message k is due at k/RATE seconds, and when all
 * sessions are busy it waits and its stamp is the time it was due, so that a slow server cannot hide its delay.
 * With a login each connection does STARTTLS (a full handshake) and AUTH PLAIN first. PER_CONNECTION 0 keeps connections open. Each message is stamped with `X-Bench-T: NANOSECONDS` (see bench_sink).
 * $BENCH_SENDER is the domain that the mail comes from (src.example). With $BENCH_TENANTS=N, message k is of the tenant tK and comes from
 * the domain tK.$BENCH_SENDER, where K is k modulo N.
 * Each body is BYTES of random text of its own. DOMAIN "mailing" sends newsletters instead, to the domains of a mailing (bench_mail.h);
 * $BENCH_FIRST is the number of its first recipient (0).
 * Prints one JSON object: accepted, failed, negative replies, seconds, percentiles of the time to the 250, and the sum of the
 * checksums of the accepted bodies (see bench_sink). */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <xxhash.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/slice.h"
#include "tests/bench/bench_mail.h"

enum { INPUT = 4096, RECORD = 18 * 1024, GRACE_S = 600, RETRY_US = 1000, DOMAIN_MAX = 128 };
enum stage { ST_OFF, ST_GREETING, ST_EHLO, ST_STARTTLS, ST_HANDSHAKE, ST_AUTH, ST_IDLE, ST_MAIL, ST_RCPT, ST_DATA, ST_BODY };

struct session {
    int fd;
    SSL *tls; /* from the reply to STARTTLS on; octets pass through memory */
    enum stage stage;
    uint64_t rcpts;       /* sent in this transaction */
    uint64_t done;        /* messages on this connection */
    uint64_t id;
    uint64_t due_ns;      /* when the message was due (with RATE) */
    uint64_t begun_ns;
    uint64_t stamp_ns;
    uint64_t checksum;
    char word[24];        /* the last one of the last reply */
    size_t n;
    char in[INPUT];
};

struct load {
    struct sockaddr_in to;
    uint64_t sessions, messages, bytes, rcpts, rate, per_connection;
    const char *sender; /* its domain */
    uint64_t tenants;
    const char *domain; /* up to the number, if there is one */
    const char *domain_rest;
    uint64_t domains; /* 0: one, without a number */
    SSL_CTX *tls;
    struct pr_buf auth; /* the AUTH command; empty: no login */
    uint64_t logins;
    int epoll;
    struct session *all;
    uint64_t live;
    uint64_t start_ns;
    uint64_t begun, accepted, failed, negative;
    unsigned last_negative;
    uint64_t *latency;
    struct newsletter *newsletter; /* NULL: random bodies */
    uint64_t first;
    uint64_t checksums;
    struct pr_buf message; /* the one being sent, with the terminator */
    /* $BENCH_ACCEPTED, or NULL: for each 250 to a message a line with its time in ns, X-Bench-T of the message, its queue id. */
    FILE *log;
};

static uint64_t now_ns(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_REALTIME, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static const char *domain_of(const struct load *l, uint64_t id, char out[DOMAIN_MAX])
{
    if (l->newsletter != NULL) {
        bench_mailing_domain(id, out, DOMAIN_MAX);
        return out;
    }
    if (l->domains == 0)
        return l->domain;
    (void)snprintf(out, DOMAIN_MAX, "%s%llu%s", l->domain, (unsigned long long)(id % l->domains), l->domain_rest);
    return out;
}

static const char *sender_of(const struct load *l, uint64_t id, char out[DOMAIN_MAX])
{
    if (l->tenants == 0)
        return l->sender;
    (void)snprintf(out, DOMAIN_MAX, "t%llu.%.100s", (unsigned long long)(id % l->tenants), l->sender);
    return out;
}

static bool set_domain(struct load *l, char *text)
{
    char *star = strchr(text, '*');
    l->domain = text;
    if (strcmp(text, "mailing") == 0)
        l->newsletter = bench_newsletter_new();
    if (star == NULL)
        return strlen(text) < DOMAIN_MAX - 24;
    l->domain_rest = strchr(star, '.');
    if (l->domain_rest == NULL || strlen(text) >= DOMAIN_MAX - 24)
        return false;
    *star = '\0';
    return pr_parse_u64(pr_slice(star + 1, (size_t)(l->domain_rest - star - 1)), 1000000000, &l->domains) == 0 && l->domains > 0;
}

static uint64_t due_of(const struct load *l, uint64_t id)
{
    return l->start_ns + (uint64_t)((double)id / (double)l->rate * 1e9);
}

static void connect_session(struct load *l, struct session *s)
{
    const int on = 1;
    s->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)setsockopt(s->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (connect(s->fd, (const struct sockaddr *)&l->to, sizeof l->to) != 0) {
        perror("bench_load: connect");
        exit(1);
    }
    struct epoll_event e = {.events = EPOLLIN, .data.ptr = s};
    (void)epoll_ctl(l->epoll, EPOLL_CTL_ADD, s->fd, &e);
    s->stage = ST_GREETING;
    s->n = 0;
    s->done = 0;
}

static void put_raw(const struct session *s, struct pr_slice b)
{
    while (b.len > 0) {
        ssize_t n = send(s->fd, b.ptr, b.len, MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return; /* the next read tells */
        b = pr_slice_from(b, (size_t)n);
    }
}

/* What TLS has to say goes out. */
static void drain(const struct session *s)
{
    char *p;
    long n = BIO_get_mem_data(SSL_get_wbio(s->tls), &p);
    if (n > 0)
        put_raw(s, pr_slice(p, (size_t)n));
    (void)BIO_reset(SSL_get_wbio(s->tls));
}

static void put(const struct session *s, struct pr_slice b)
{
    if (s->tls == NULL) {
        put_raw(s, b);
        return;
    }
    (void)SSL_write(s->tls, b.ptr, (int)b.len);
    drain(s);
}
#define PUT(s, text) put((s), PR_SLICE_LIT(text))

static void begin_tls(const struct load *l, struct session *s)
{
    s->tls = SSL_new(l->tls);
    SSL_set_bio(s->tls, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(s->tls);
    s->stage = ST_HANDSHAKE;
    (void)SSL_do_handshake(s->tls);
    drain(s);
}

static void end_tls(struct session *s)
{
    SSL_free(s->tls);
    s->tls = NULL;
}

/* Starts a message on an idle session if one is due. */
static bool next_message(struct load *l, struct session *s)
{
    char line[DOMAIN_MAX + 32], sender[DOMAIN_MAX];
    if (l->begun >= l->messages)
        return false;
    uint64_t now = now_ns(), due = l->rate > 0 ? due_of(l, l->begun) : now;
    if (due > now)
        return false;
    s->id = l->first + l->begun++;
    s->due_ns = due;
    s->begun_ns = now;
    s->rcpts = 0;
    s->stage = ST_MAIL;
    int n = snprintf(line, sizeof line, "MAIL FROM:<sender@%s>\r\n", sender_of(l, s->id, sender));
    put(s, pr_slice(line, (size_t)n));
    return true;
}

static unsigned long long user_of(const struct load *l, const struct session *s, uint64_t rcpt)
{
    return l->newsletter != NULL ? s->id * l->rcpts + rcpt : rcpt;
}

static void send_rcpt(const struct load *l, struct session *s)
{
    char line[400];
    char domain[DOMAIN_MAX];
    int n = snprintf(line, sizeof line, "RCPT TO:<u%llu@%s>\r\n", user_of(l, s, s->rcpts), domain_of(l, s->id, domain));
    put(s, pr_slice(line, (size_t)n));
    s->rcpts++;
    s->stage = ST_RCPT;
}

static void send_body(struct load *l, struct session *s)
{
    char domain[DOMAIN_MAX], sender[DOMAIN_MAX];
    struct pr_buf *m = &l->message;
    s->stamp_ns = l->rate > 0 ? s->due_ns : now_ns();
    pr_buf_clear(m);
    pr_buf_printf(m,
                  "From: <sender@%s>\r\nTo: <u%llu@%s>\r\nDate: Mon, 4 May 2026 10:00:00 +0000\r\n"
                  "Message-Id: <%llu.%llu@load.example>\r\nX-Bench-T: %llu\r\n",
                  sender_of(l, s->id, sender), user_of(l, s, 0), domain_of(l, s->id, domain), (unsigned long long)s->id, (unsigned long long)l->start_ns,
                  (unsigned long long)s->stamp_ns);
    if (l->tenants > 0)
        pr_buf_printf(m, "X-Tenant: t%llu\r\n", (unsigned long long)(s->id % l->tenants));
    if (l->newsletter != NULL)
        bench_newsletter_fields(l->newsletter, s->id, m);
    else
        pr_buf_str(m, "Subject: bench\r\n");
    pr_buf_str(m, "\r\n");
    size_t body = m->len;
    if (l->newsletter != NULL)
        bench_newsletter_body(l->newsletter, s->id, m);
    else
        bench_random_body(l->start_ns + s->id, l->bytes, m);
    pr_buf_str(m, ".\r\n");
    s->checksum = XXH3_64bits(m->ptr + body, m->len - body);
    put(s, pr_buf_slice(m));
    s->stage = ST_BODY;
}

/* The connection is over; the session goes on with a new one while there is work. */
static void reconnect(struct load *l, struct session *s)
{
    (void)close(s->fd);
    end_tls(s);
    if (l->begun < l->messages) {
        connect_session(l, s);
    } else {
        s->stage = ST_OFF;
        l->live--;
    }
}

static void on_accepted(struct load *l, struct session *s)
{
    uint64_t now = now_ns();
    l->latency[l->accepted++] = now - (l->rate > 0 ? s->due_ns : s->begun_ns);
    if (l->log != NULL)
        (void)fprintf(l->log, "%llu %llu %s\n", (unsigned long long)now, (unsigned long long)s->stamp_ns, s->word);
    l->checksums += s->checksum;
    s->done++;
    if (l->per_connection > 0 && s->done >= l->per_connection) {
        PUT(s, "QUIT\r\n");
        reconnect(l, s);
        return;
    }
    s->stage = ST_IDLE;
    (void)next_message(l, s);
}

static void on_negative(struct load *l, struct session *s, unsigned code)
{
    l->negative++;
    l->last_negative = code;
    if (s->stage == ST_AUTH && code >= 500) {
        (void)fprintf(stderr, "bench_load: AUTH was answered %u\n", code);
        exit(1);
    }
    if (s->stage < ST_IDLE) {
        (void)close(s->fd);
        end_tls(s);
        (void)usleep(RETRY_US);
        connect_session(l, s);
    } else if (s->stage >= ST_MAIL) {
        l->failed++;
        PUT(s, "QUIT\r\n");
        reconnect(l, s);
    }
}

static void on_reply(struct load *l, struct session *s, unsigned code)
{
    if (code >= 400) {
        on_negative(l, s, code);
        return;
    }
    switch (s->stage) {
    case ST_GREETING:
        PUT(s, "EHLO load.example\r\n");
        s->stage = ST_EHLO;
        break;
    case ST_EHLO:
        if (l->auth.len > 0 && s->tls == NULL) {
            PUT(s, "STARTTLS\r\n");
            s->stage = ST_STARTTLS;
        } else if (l->auth.len > 0) {
            put(s, pr_buf_slice(&l->auth));
            s->stage = ST_AUTH;
        } else {
            s->stage = ST_IDLE;
            (void)next_message(l, s);
        }
        break;
    case ST_STARTTLS:
        begin_tls(l, s);
        break;
    case ST_AUTH:
        l->logins += code == 235;
        s->stage = ST_IDLE;
        (void)next_message(l, s);
        break;
    case ST_MAIL:
        send_rcpt(l, s);
        break;
    case ST_RCPT:
        if (s->rcpts < l->rcpts) {
            send_rcpt(l, s);
        } else {
            PUT(s, "DATA\r\n");
            s->stage = ST_DATA;
        }
        break;
    case ST_DATA:
        send_body(l, s);
        break;
    case ST_BODY:
        on_accepted(l, s);
        break;
    case ST_OFF:
    case ST_HANDSHAKE:
    case ST_IDLE:
        break;
    }
}

static void keep_last_word(struct session *s, struct pr_slice line)
{
    size_t from = line.len;
    while (from > 0 && line.ptr[from - 1] != ' ')
        from--;
    (void)snprintf(s->word, sizeof s->word, "%.*s", (int)(line.len - from), line.ptr + from);
}

/* The code of the last complete reply in the buffer, 0 if there is none; whole lines are taken out. */
static unsigned take_reply(struct session *s)
{
    struct pr_slice rest = pr_slice(s->in, s->n);
    uint64_t code = 0;
    for (;;) {
        size_t end = pr_slice_find_slice(rest, PR_SLICE_LIT("\r\n"));
        if (end == SIZE_MAX)
            break;
        struct pr_slice line = pr_slice_head(rest, end);
        if (line.len >= 3 && (line.len == 3 || line.ptr[3] != '-') && pr_parse_u64(pr_slice_head(line, 3), 999, &code) != 0)
            code = 999;
        keep_last_word(s, line);
        rest = pr_slice_from(rest, end + 2);
    }
    if (rest.len > 0)
        memmove(s->in, rest.ptr, rest.len);
    s->n = rest.len;
    return (unsigned)code;
}

/* Octets for s->in, 0 when the connection is over, -1 when there are none yet. */
static ssize_t take_octets(struct session *s)
{
    char record[RECORD];
    if (s->tls == NULL) {
        ssize_t n = recv(s->fd, s->in + s->n, sizeof s->in - s->n, MSG_DONTWAIT);
        return n < 0 && errno != EAGAIN ? 0 : n;
    }
    ssize_t n = recv(s->fd, record, sizeof record, MSG_DONTWAIT);
    if (n <= 0)
        return n < 0 && errno == EAGAIN ? -1 : 0;
    (void)BIO_write(SSL_get_rbio(s->tls), record, (int)n);
    if (s->stage == ST_HANDSHAKE) {
        int rc = SSL_do_handshake(s->tls);
        drain(s);
        if (rc != 1)
            return SSL_get_error(s->tls, rc) == SSL_ERROR_WANT_READ ? -1 : 0;
        PUT(s, "EHLO load.example\r\n");
        s->stage = ST_EHLO;
    }
    /* All of it: what TLS keeps does not make the socket readable again. */
    int got, all = 0;
    while ((got = SSL_read(s->tls, s->in + s->n + all, (int)(sizeof s->in - s->n) - all)) > 0)
        all += got;
    return all > 0 ? all : SSL_get_error(s->tls, got) == SSL_ERROR_WANT_READ ? -1 : 0;
}

static void on_readable(struct load *l, struct session *s)
{
    ssize_t n = take_octets(s);
    if (n < 0)
        return;
    if (n == 0) {
        if (s->stage >= ST_MAIL)
            l->failed++;
        reconnect(l, s);
        return;
    }
    s->n += (size_t)n;
    unsigned code = take_reply(s);
    if (code > 0)
        on_reply(l, s, code);
}

/* Gives due messages to idle sessions; returns how long to wait for the next. */
static int start_due(struct load *l)
{
    if (l->rate == 0 || l->begun >= l->messages)
        return 1000;
    for (uint64_t i = 0; i < l->sessions && l->begun < l->messages && due_of(l, l->begun) <= now_ns(); i++) {
        if (l->all[i].stage == ST_OFF) {
            connect_session(l, &l->all[i]);
            l->live++;
        }
        if (l->all[i].stage == ST_IDLE)
            (void)next_message(l, &l->all[i]);
    }
    uint64_t now = now_ns(), due = due_of(l, l->begun);
    return due > now ? (int)((due - now) / 1000000u) : 1;
}

static void run(struct load *l)
{
    struct epoll_event events[256];
    uint64_t limit_ns = (l->rate > 0 ? l->messages / l->rate : 0) * 1000000000u + (uint64_t)GRACE_S * 1000000000u;
    for (uint64_t i = 0; i < l->sessions; i++)
        connect_session(l, &l->all[i]);
    l->live = l->sessions;
    l->start_ns = now_ns();
    while (l->accepted + l->failed < l->messages && l->live > 0 && now_ns() - l->start_ns < limit_ns) {
        int n = epoll_wait(l->epoll, events, 256, start_due(l));
        for (int i = 0; i < n; i++)
            on_readable(l, events[i].data.ptr);
    }
}

static int compare(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static double percentile(const struct load *l, double q)
{
    return l->accepted == 0 ? -1 : (double)l->latency[(size_t)((double)(l->accepted - 1) * q)] / 1e6;
}

static void report(struct load *l)
{
    double seconds = (double)(now_ns() - l->start_ns) / 1e9;
    qsort(l->latency, l->accepted, sizeof *l->latency, compare);
    (void)printf("{\"accepted\":%llu,\"failed\":%llu,\"neg\":%llu,\"lastcode\":%u,\"logins\":%llu,\"checksums\":%llu,\"secs\":%.4f,"
                 "\"acc_ms\":{\"p50\":%.2f,\"p90\":%.2f,\"p99\":%.2f,\"max\":%.2f}}\n",
                 (unsigned long long)l->accepted, (unsigned long long)l->failed, (unsigned long long)l->negative,
                 l->last_negative, (unsigned long long)l->logins, (unsigned long long)l->checksums, seconds,
                 percentile(l, .5), percentile(l, .9), percentile(l, .99), percentile(l, 1));
}

/* RFC 4616: NUL login NUL password. */
static bool make_login(struct load *l, const char *text)
{
    const char *colon = strchr(text, ':');
    struct pr_buf plain = {0};
    unsigned char encoded[1024];
    if (colon == NULL || strlen(text) > 500)
        return false;
    pr_buf_char(&plain, '\0');
    pr_buf_append(&plain, text, (size_t)(colon - text));
    pr_buf_char(&plain, '\0');
    pr_buf_str(&plain, colon + 1);
    int n = EVP_EncodeBlock(encoded, (const unsigned char *)plain.ptr, (int)plain.len);
    pr_buf_str(&l->auth, "AUTH PLAIN ");
    pr_buf_append(&l->auth, encoded, (size_t)n);
    pr_buf_str(&l->auth, "\r\n");
    pr_buf_fini(&plain);
    l->tls = SSL_CTX_new(TLS_client_method());
    (void)SSL_CTX_set_session_cache_mode(l->tls, SSL_SESS_CACHE_OFF);
    return true;
}

int main(int argc, char **argv)
{
    const char *sender = getenv("BENCH_SENDER"), *first = getenv("BENCH_FIRST"), *tenants = getenv("BENCH_TENANTS");
    struct load l = {.to.sin_family = AF_INET, .sender = sender == NULL ? "src.example" : sender};
    uint64_t port = 0;
    uint64_t *const numbers[] = {&port, &l.sessions, &l.messages, &l.bytes, &l.rcpts, &l.rate, &l.per_connection};
    bool ok = (argc == 10 || (argc == 11 && make_login(&l, argv[10]))) && set_domain(&l, argv[9]) && inet_pton(AF_INET, argv[1], &l.to.sin_addr) == 1;
    for (int i = 0; ok && i < 7; i++)
        ok = pr_parse_u64(pr_slice_str(argv[2 + i]), 1000000000, numbers[i]) == 0;
    ok = ok && (first == NULL || pr_parse_u64(pr_slice_str(first), 1000000000, &l.first) == 0);
    ok = ok && (tenants == NULL || pr_parse_u64(pr_slice_str(tenants), 1000000000, &l.tenants) == 0);
    if (!ok || port > 65535 || l.sessions == 0 || l.messages == 0 || l.rcpts == 0 || strlen(l.sender) > DOMAIN_MAX ||
        ntohl(l.to.sin_addr.s_addr) >> 24 != 127) {
        (void)fprintf(stderr, "usage: bench_load ADDRESS PORT SESSIONS MESSAGES BYTES RECIPIENTS RATE PER_CONNECTION DOMAIN "
                              "[LOGIN:PASSWORD]\n"
                              "(loopback only)\n");
        return 2;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    l.to.sin_port = htons((uint16_t)port);
    const char *log = getenv("BENCH_ACCEPTED");
    if (log != NULL && (l.log = fopen(log, "w")) == NULL) {
        perror(log);
        return 2;
    }
    l.all = pr_calloc(l.sessions, sizeof *l.all);
    l.latency = pr_calloc(l.messages + 1, sizeof *l.latency);
    l.epoll = epoll_create1(EPOLL_CLOEXEC);
    run(&l);
    for (uint64_t i = 0; i < l.sessions; i++)
        if (l.all[i].stage != ST_OFF) {
            PUT(&l.all[i], "QUIT\r\n");
            (void)close(l.all[i].fd);
            end_tls(&l.all[i]);
        }
    report(&l);
    if (l.log != NULL && fclose(l.log) != 0)
        perror(log);
    pr_free(l.latency);
    pr_free(l.all);
    pr_buf_fini(&l.message);
    bench_newsletter_free(l.newsletter);
    pr_buf_fini(&l.auth);
    SSL_CTX_free(l.tls);
    return l.failed > 0 ? 1 : 0;
}
