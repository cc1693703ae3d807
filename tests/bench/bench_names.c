/* bench_names - name server and silent hosts for mail to many domains: one thread, epoll, loopback only.
 *
 * usage: bench_names [silent | policies N] (needs port 53 of 127.0.0.1; with `silent`, port 25 of all loopback addresses that nobody else has)
 *
 * The mail exchange of dN.example is mx.example at 127.0.0.2, where a sink should listen. That of tN.example is there too, under a
 * name of its own, so that no TLS session of one serves another. Each sN.example has an exchange with an address of its own,
 * 127.16.0.0 + N. There a connection is accepted, and nothing is ever said.
 * For a mailing, the providers pN.example and the small hosts wN.example have mx.pN.example and mx.wN.example, each with an address of
 * its own. The domains cN.example are hosted by the three providers.
 * With `policies`, one in N of the domains dN and tN announces an MTA-STS policy, whose server is at 127.0.0.1. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/slice.h"

enum { T_A = 1, T_MX = 15, T_TXT = 16, HEADER = 12, PACKET = 512, SINK = 0x7f000002, SILENT = 0x7f100000, TTL_S = 3600 };
enum { PROVIDERS = 3, PROVIDER = 0x7f010001, SMALL_HOST = 0x7f200000 };

static void put_name(struct pr_buf *out, struct pr_slice label)
{
    pr_buf_char(out, (char)label.len);
    pr_buf_add(out, label);
    pr_buf_append(out, "\7example", 9);
}

/* False: the name is none of a mailing's. */
static bool mailing_data(struct pr_slice label, struct pr_slice second, uint16_t type, struct pr_buf *out)
{
    uint64_t n = 0;
    bool host = pr_slice_eq_str(label, "mx");
    struct pr_slice domain = host ? second : label;
    if (domain.len < 2 || memchr("pcw", domain.ptr[0], 3) == NULL || pr_parse_u64(pr_slice_from(domain, 1), 0xfffff, &n) != 0)
        return false;
    bool small = domain.ptr[0] == 'w';
    if (type == T_MX && !host) {
        char name[24];
        (void)snprintf(name, sizeof name, small ? "w%llu" : "p%llu", (unsigned long long)(small ? n : n % PROVIDERS));
        pr_buf_be16(out, 10);
        pr_buf_str(out, "\2mx");
        put_name(out, pr_slice_str(name));
    } else if (type == T_A && host) {
        pr_buf_be32(out, (small ? SMALL_HOST : PROVIDER) + (uint32_t)n);
    }
    return true;
}

/* The data of the one record in the answer; empty: there is none. */
static void answer_data(struct pr_slice label, struct pr_slice second, uint16_t type, struct pr_buf *out)
{
    if (mailing_data(label, second, type, out))
        return;
    uint64_t n = 0;
    char kind = label.len == 0 ? '\0' : label.ptr[0];
    bool numbered = label.len > 1 && pr_parse_u64(pr_slice_from(label, 1), 0xfffff, &n) == 0;
    if (type == T_MX && numbered && (kind == 'd' || kind == 's' || kind == 't')) {
        char name[24];
        (void)snprintf(name, sizeof name, kind == 'd' ? "mx" : kind == 't' ? "m%llu" : "h%llu", (unsigned long long)n);
        pr_buf_be16(out, 10);
        put_name(out, pr_slice_str(name));
    } else if (type == T_A && (pr_slice_eq_str(label, "mx") || (numbered && (kind == 'h' || kind == 'm')))) {
        pr_buf_be32(out, kind == 'm' ? SINK : SILENT + (uint32_t)n);
    }
}

static void policy_data(struct pr_slice label, struct pr_slice second, uint16_t type, uint64_t every, struct pr_buf *out)
{
    uint64_t n = 0;
    if (every == 0 || pr_parse_u64(pr_slice_from(second, 1), 0xfffff, &n) != 0 || n % every != 0)
        return;
    if (type == T_TXT && pr_slice_eq_str(label, "_mta-sts"))
        pr_buf_str(out, "\15v=STSv1; id=1");
    else if (type == T_A && pr_slice_eq_str(label, "mta-sts"))
        pr_buf_be32(out, INADDR_LOOPBACK);
}

/* Tells how long the lack of a record may be cached. */
static void put_soa(struct pr_buf *out)
{
    pr_buf_append(out, "\0\0\6\0\1", 5);
    pr_buf_be32(out, TTL_S);
    pr_buf_append(out, "\0\26\0\0", 4);
    for (int i = 0; i < 5; i++)
        pr_buf_be32(out, TTL_S);
}

static void answer(int fd, uint64_t every)
{
    char in[PACKET];
    struct sockaddr_in from;
    socklen_t from_len = sizeof from;
    ssize_t n;
    while ((n = recvfrom(fd, in, sizeof in, MSG_DONTWAIT, (struct sockaddr *)&from, &from_len)) > HEADER) {
        struct pr_buf out = {0}, data = {0};
        size_t end = HEADER, first = (unsigned char)in[HEADER];
        while (end < (size_t)n && in[end] != 0)
            end += 1 + (size_t)(unsigned char)in[end];
        if (end + 5 > (size_t)n || HEADER + 1 + first > (size_t)n)
            continue;
        const char *second = in + HEADER + 1 + first;
        struct pr_slice label = pr_slice(in + HEADER + 1, first), next = pr_slice(second + 1, first == 0 ? 0 : (unsigned char)*second);
        uint16_t type = (uint16_t)((unsigned char)in[end + 1] << 8 | (unsigned char)in[end + 2]);
        answer_data(label, next, type, &data);
        policy_data(label, next, type, every, &data);
        bool no_text = type == T_TXT && data.len == 0;
        pr_buf_append(&out, in, 2);
        pr_buf_append(&out, "\x81\x80\0\1\0", 5);
        pr_buf_char(&out, data.len > 0);
        pr_buf_be16(&out, no_text);
        pr_buf_be16(&out, 0);
        pr_buf_append(&out, in + HEADER, end + 5 - HEADER);
        if (data.len > 0) {
            pr_buf_append(&out, "\xc0\x0c", 2);
            pr_buf_append(&out, in + end + 1, 4);
            pr_buf_be32(&out, TTL_S);
            pr_buf_be16(&out, (uint16_t)data.len);
            pr_buf_add(&out, pr_buf_slice(&data));
        }
        if (no_text)
            put_soa(&out);
        (void)sendto(fd, out.ptr, out.len, 0, (struct sockaddr *)&from, from_len);
        pr_buf_fini(&out);
        pr_buf_fini(&data);
    }
}

static int bound(int type, uint32_t address, uint16_t port)
{
    const int on = 1, room = 8 << 20;
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(address)}};
    int fd = socket(AF_INET, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    /* The sink has port 25 of its address. */
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &room, sizeof room);
    if (bind(fd, (struct sockaddr *)&a, sizeof a) == 0 && (type == SOCK_DGRAM || listen(fd, 4096) == 0))
        return fd;
    perror("bench_names");
    return -1;
}

static void watch(int epoll, int fd)
{
    struct epoll_event e = {.events = EPOLLIN, .data.fd = fd};
    (void)epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &e);
}

int main(int argc, char **argv)
{
    struct epoll_event events[256];
    bool with_silent = argc > 1 && strcmp(argv[1], "silent") == 0;
    uint64_t every = 0;
    if (argc > 2 && strcmp(argv[1], "policies") == 0 && pr_parse_u64(pr_slice_str(argv[2]), UINT64_MAX, &every) != 0)
        return 2;
    int names = bound(SOCK_DGRAM, INADDR_LOOPBACK, 53), silent = with_silent ? bound(SOCK_STREAM, INADDR_ANY, 25) : -1;
    int epoll = epoll_create1(EPOLL_CLOEXEC), fd;
    if (names < 0 || (with_silent && silent < 0))
        return 1;
    watch(epoll, names);
    if (with_silent)
        watch(epoll, silent);
    for (;;) {
        int n = epoll_wait(epoll, events, 256, -1);
        for (int i = 0; i < n; i++) {
            if (events[i].data.fd == names)
                answer(names, every);
            else if (events[i].data.fd != silent)
                (void)close(events[i].data.fd); /* whoever waited for a greeting has gone */
            else
                while ((fd = accept4(silent, NULL, NULL, SOCK_CLOEXEC)) >= 0)
                    watch(epoll, fd);
        }
    }
}
