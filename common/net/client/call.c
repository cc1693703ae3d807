/* call.c - uses HTTP/1.0, so that the answer is not chunked and ends with the connection. */
#include "common/net/client/call.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"

enum { PIECE = 64 * 1024, CONNECT_MS = 5000 /* a machine that is switched off does not answer */ };
static const size_t ANSWER_MAX = 64u << 20;

static uint64_t now_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static int wait_for(int fd, short events, uint64_t until_ms)
{
    for (;;) {
        uint64_t now = now_ms();
        struct pollfd p = {.fd = fd, .events = events};
        int n = now >= until_ms ? 0 : poll(&p, 1, (int)PR_MIN(until_ms - now, (uint64_t)60000));
        if (n > 0)
            return 0;
        if (now >= until_ms)
            return PR_ETIMEOUT;
        if (n < 0 && errno != EINTR)
            return PR_EIO;
    }
}

static int connect_to(const struct sockaddr *a, socklen_t len, uint64_t until_ms, int *ret_fd)
{
    int fd = socket(a->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), err = 0;
    socklen_t size = sizeof err;
    if (fd < 0)
        return PR_EUNAVAIL;
    int rc = connect(fd, a, len) == 0 ? 0 : errno == EINPROGRESS ? wait_for(fd, POLLOUT, until_ms) : PR_EUNAVAIL;
    if (rc == 0 && (getsockopt(fd, SOL_SOCKET, SO_ERROR, &err, &size) != 0 || err != 0))
        rc = PR_EUNAVAIL;
    if (rc != 0)
        (void)close(fd);
    else
        *ret_fd = fd;
    return rc;
}

static int open_connection(const struct pr_http_call *c, uint64_t until_ms, int *ret_fd)
{
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV}, *list = NULL;
    char port[8];
    int rc = PR_EUNAVAIL;
    if (c->unix_path != NULL) {
        struct sockaddr_un un = {.sun_family = AF_UNIX};
        if (strlen(c->unix_path) >= sizeof un.sun_path)
            return PR_EUNAVAIL;
        memcpy(un.sun_path, c->unix_path, strlen(c->unix_path) + 1);
        return connect_to((const struct sockaddr *)&un, sizeof un, until_ms, ret_fd);
    }
    (void)snprintf(port, sizeof port, "%u", (unsigned)c->port);
    if (getaddrinfo(c->host, port, &hints, &list) != 0)
        return PR_EUNAVAIL;
    for (const struct addrinfo *a = list; a != NULL && rc == PR_EUNAVAIL; a = a->ai_next)
        rc = connect_to(a->ai_addr, a->ai_addrlen, until_ms, ret_fd);
    freeaddrinfo(list);
    return rc;
}

static int send_all(int fd, struct pr_slice bytes, uint64_t until_ms)
{
    while (bytes.len > 0) {
        ssize_t n = send(fd, bytes.ptr, bytes.len, MSG_NOSIGNAL);
        int rc = n >= 0 || errno == EINTR ? 0 : errno == EAGAIN ? wait_for(fd, POLLOUT, until_ms) : PR_EUNAVAIL;
        if (rc != 0)
            return rc;
        bytes = pr_slice_from(bytes, n > 0 ? (size_t)n : 0);
    }
    return 0;
}

static int receive_all(int fd, struct pr_buf *out, uint64_t until_ms)
{
    for (;;) {
        ssize_t n = recv(fd, pr_buf_reserve(out, PIECE), PIECE, 0);
        if (n == 0)
            return 0;
        int rc = n > 0 || errno == EINTR ? 0 : errno == EAGAIN ? wait_for(fd, POLLIN, until_ms) : PR_EUNAVAIL;
        if (rc != 0)
            return rc;
        out->len += n > 0 ? (size_t)n : 0;
        if (out->len > ANSWER_MAX)
            return PR_ETOOBIG;
    }
}

static int take_apart(struct pr_slice answer, unsigned *ret_status, struct pr_buf *ret_type, struct pr_buf *ret_body)
{
    size_t end = pr_slice_find_slice(answer, PR_SLICE_LIT("\r\n\r\n"));
    uint32_t status;
    if (end == SIZE_MAX || answer.len < 13 || !pr_slice_starts(answer, PR_SLICE_LIT("HTTP/1.")) ||
        pr_parse_u32(pr_slice(answer.ptr + 9, 3), 999, &status) != 0)
        return PR_EPARSE;
    for (struct pr_slice rest = pr_slice_head(answer, end); rest.len > 0;) {
        struct pr_slice value, name = pr_slice_cut(pr_slice_cut(rest, '\n', &rest), ':', &value);
        if (!pr_slice_ieq_str(name, "content-type"))
            continue;
        if (value.len > 0 && value.ptr[value.len - 1] == '\r')
            value.len--;
        pr_buf_add(ret_type, pr_slice_trim(value));
    }
    *ret_status = status;
    pr_buf_add(ret_body, pr_slice_from(answer, end + 4));
    return 0;
}

int pr_http_call(const struct pr_http_call *c, unsigned *ret_status, struct pr_buf *ret_type, struct pr_buf *ret_body)
{
    struct pr_buf request = {0}, answer = {0};
    uint64_t until_ms = now_ms() + c->timeout_ms;
    int fd = -1, rc = open_connection(c, PR_MIN(until_ms, now_ms() + CONNECT_MS), &fd);
    if (rc != 0)
        return rc;
    pr_buf_printf(&request, "%.*s %.*s HTTP/1.0\r\nHost: localhost\r\n%.*s", PR_SLICE_ARG(c->method), PR_SLICE_ARG(c->target),
                  PR_SLICE_ARG(c->headers));
    if (c->body.len > 0)
        pr_buf_printf(&request, "Content-Type: application/json\r\nContent-Length: %zu\r\n", c->body.len);
    pr_buf_str(&request, "\r\n");
    pr_buf_add(&request, c->body);
    rc = send_all(fd, pr_buf_slice(&request), until_ms);
    if (rc == 0)
        rc = receive_all(fd, &answer, until_ms);
    if (rc == 0)
        rc = take_apart(pr_buf_slice(&answer), ret_status, ret_type, ret_body);
    (void)close(fd);
    pr_buf_fini(&request);
    pr_buf_fini(&answer);
    return rc;
}
