/* SIGURG starts a flush. A program that must know its end, such as a test, listens on the unix socket
 * $POSTRIDER_FLUSH_SOCKET. For each packet that it sends there, the daemon flushes and answers "PROGRESS MISSING". */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/daemon/daemon_internal.h"
#include "common/daemon/logfd.h"

enum { FLUSH_MS = 1000 }; /* the main loop stands still meanwhile */

struct flush_socket {
    uv_poll_t poll; /* first */
    int fd;
};

uint64_t pr_daemon_flush(struct pr_daemon *d, struct pr_wait *wait)
{
    bool runs = !d->stopping && !d->stopped;
    if (runs && d->ops->await_threads != NULL)
        d->ops->await_threads(d->data, wait);
    uint64_t commits = runs && d->ops->flush != NULL ? d->ops->flush(d->data, wait) : 0;
    return commits + pr_logfd_flush(d->log);
}

static void on_asked(uv_poll_t *poll, int status, int events)
{
    const struct flush_socket *s = (struct flush_socket *)poll;
    struct pr_buf answer = {0};
    char question;
    (void)events;
    if (status != 0 || read(s->fd, &question, 1) != 1) {
        (void)uv_poll_stop(poll);
        return;
    }
    struct pr_wait wait = pr_wait_begin(FLUSH_MS);
    uint64_t progress = pr_daemon_flush(poll->data, &wait);
    pr_buf_printf(&answer, "%" PRIu64 " %s", progress, pr_buf_cstr(&wait.missing));
    (void)!write(s->fd, answer.ptr, answer.len);
    pr_buf_fini(&answer);
    pr_wait_fini(&wait);
}

struct flush_socket *pr_daemon_flush_connect(struct pr_daemon *d)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    const char *path = getenv("POSTRIDER_FLUSH_SOCKET");
    int fd = path == NULL ? -1 : socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return NULL;
    struct flush_socket *s = pr_new(struct flush_socket);
    (void)snprintf(to.sun_path, sizeof to.sun_path, "%s", path);
    if (connect(fd, (struct sockaddr *)&to, sizeof to) != 0 || uv_poll_init(&d->loop, &s->poll, fd) != 0) {
        (void)close(fd);
        pr_free(s);
        return NULL;
    }
    s->fd = fd;
    s->poll.data = d;
    (void)uv_poll_start(&s->poll, UV_READABLE, on_asked);
    return s;
}

static void on_closed(uv_handle_t *poll)
{
    (void)close(((struct flush_socket *)poll)->fd);
    pr_free(poll);
}

void pr_daemon_flush_close(struct flush_socket *s)
{
    if (s != NULL)
        uv_close((uv_handle_t *)&s->poll, on_closed);
}
