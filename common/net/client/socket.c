#include "common/net/client/socket.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/rights.h"
#include "common/sys/unix_path.h"

enum {
    PIECE = 16 * 1024,
    LATE = ETIME /* the deadline; ETIMEDOUT is the kernel's, and another address may be tried after it */
};

static int fail(int code, const char *text, const char **reterr_text)
{
    *reterr_text = text;
    return code;
}

static int fail_errno(int err, int code, const char **reterr_text)
{
    return err == LATE ? fail(PR_ETIMEOUT, "no answer in time", reterr_text)
                       : fail(code, strerrordesc_np(err), reterr_text);
}

bool pr_socket_wait(int fd, short events, uint64_t deadline_ms)
{
    for (;;) {
        struct pollfd p = {.fd = fd, .events = events};
        uint64_t left = pr_mono_since((pr_mono){deadline_ms}, pr_clock_now().mono);
        int n = poll(&p, 1, (int)PR_MIN(left, (uint64_t)INT32_MAX));
        if (n > 0 || (n < 0 && errno != EINTR))
            return n > 0;
        if (left == 0) {
            errno = LATE;
            return false;
        }
    }
}

static int connect_address(const struct sockaddr *to, socklen_t len, uint64_t deadline_ms, int *ret_fd,
                           const char **reterr_text)
{
    int fd = socket(to->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), one = 1;
    int err = fd >= 0 && connect(fd, to, len) == 0 ? 0 : errno;
    socklen_t size = sizeof err;
    if (err == EINPROGRESS &&
        (!pr_socket_wait(fd, POLLOUT, deadline_ms) || getsockopt(fd, SOL_SOCKET, SO_ERROR, &err, &size) != 0))
        err = errno;
    if (err != 0) {
        if (fd >= 0)
            (void)close(fd);
        return fail_errno(err, err == EACCES || err == EPERM ? PR_EDENIED : PR_EUNAVAIL, reterr_text);
    }
    if (to->sa_family != AF_UNIX)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    *ret_fd = fd;
    return 0;
}

bool pr_socket_is_trusted(struct pr_socket_address to, int fd)
{
    struct ucred who;
    socklen_t size = sizeof who;
    struct pr_role_user ingress;
    uid_t owner;
    if (!to.ours || !pr_unix_path_is_open(to.path, &owner))
        return true;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &size) == 0 &&
           (who.uid == 0 || who.uid == owner || who.uid == geteuid() ||
            (pr_role_user_find(owner, "ingress", &ingress) && who.uid == ingress.uid));
}

static int connect_unix(struct pr_socket_address to, uint64_t deadline_ms, int *ret_fd, const char **reterr_text)
{
    struct sockaddr_un un = {.sun_family = AF_UNIX};
    int fd = -1;
    if (strlen(to.path) >= sizeof un.sun_path)
        return fail(PR_EUNAVAIL, "the path of the socket is too long", reterr_text);
    memcpy(un.sun_path, to.path, strlen(to.path) + 1);
    PR_TRY(connect_address((const struct sockaddr *)&un, sizeof un, deadline_ms, &fd, reterr_text));
    if (!pr_socket_is_trusted(to, fd)) {
        (void)close(fd);
        return fail(PR_EUNAVAIL, "another user listens there", reterr_text);
    }
    *ret_fd = fd;
    return 0;
}

int pr_socket_connect(struct pr_socket_address to, uint64_t deadline_ms, int *ret_fd, const char **reterr_text)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | (to.ours ? 0 : AI_ADDRCONFIG)},
                    *list = NULL;
    char port[8];
    if (to.path != NULL)
        return connect_unix(to, deadline_ms, ret_fd, reterr_text);
    (void)snprintf(port, sizeof port, "%u", (unsigned)to.port);
    bool any = to.ours && to.host != NULL && strcmp(to.host, "::") == 0;
    int rc = PR_EUNAVAIL, err = getaddrinfo(any ? NULL /* both loopback addresses */ : to.host, port, &hints, &list);
    if (err != 0)
        return fail(rc, gai_strerror(err), reterr_text);
    for (const struct addrinfo *a = list; a != NULL && rc != 0 && rc != PR_ETIMEOUT; a = a->ai_next)
        rc = connect_address(a->ai_addr, a->ai_addrlen, deadline_ms, ret_fd, reterr_text);
    freeaddrinfo(list);
    return rc;
}

static int fail_transfer(const char **reterr_text)
{
    return fail_errno(errno, errno == EPIPE || errno == ECONNRESET ? PR_ECLOSED : PR_EIO, reterr_text);
}

int pr_socket_send(int fd, struct pr_slice bytes, uint64_t deadline_ms, const char **reterr_text)
{
    while (bytes.len > 0) {
        ssize_t n = send(fd, bytes.ptr, bytes.len, MSG_NOSIGNAL);
        if (n >= 0)
            bytes = pr_slice_from(bytes, (size_t)n);
        else if ((errno != EAGAIN && errno != EINTR) || !pr_socket_wait(fd, POLLOUT, deadline_ms))
            return fail_transfer(reterr_text);
    }
    return 0;
}

int pr_socket_receive(int fd, struct pr_buf *out, uint64_t deadline_ms, const char **reterr_text)
{
    ssize_t n;
    do
        n = pr_socket_wait(fd, POLLIN, deadline_ms) ? recv(fd, pr_buf_reserve(out, PIECE), PIECE, 0) : -1;
    while (n < 0 && (errno == EAGAIN || errno == EINTR));
    if (n <= 0)
        return n == 0 ? fail(PR_ECLOSED, "the server closed the connection", reterr_text) : fail_transfer(reterr_text);
    out->len += (size_t)n;
    return 0;
}
