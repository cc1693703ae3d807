/* Passes messages to postrider-local (deliverer/local), which delivers as their recipients. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/net/client/socket.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "common/sys/pass_fd.h"
#include "deliverer/agent/order.h"

enum { REPLY_MS = 10 * 60 * 1000 }; /* more than any local.timeout */

static bool connect_to_root(int fd, const char *path)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    struct ucred peer;
    socklen_t size = sizeof peer;
    (void)snprintf(to.sun_path, sizeof to.sun_path, "%s", path);
    if (connect(fd, (struct sockaddr *)&to, sizeof to) != 0 ||
        getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0)
        return false;
    errno = EPERM;
    return peer.uid == 0;
}

static bool send_order(int fd, struct pr_buf *order, int content)
{
    struct pr_slice bytes = pr_buf_slice(order);
    return pr_fd_send(fd, pr_slice_head(bytes, 1), content) == 1 && pr_file_write(fd, pr_slice_from(bytes, 1)) == 0 &&
           shutdown(fd, SHUT_WR) == 0;
}

/* Returns the connection, or -errno. */
static int place(const struct agent_delivery *d, int content)
{
    struct pr_buf order = {0};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), result = fd;
    if (fd < 0)
        return -errno;
    dlv_order_encode((struct agent_order){pr_slice_str(d->o->target), content >= 0 && dlv_agent_was_here(d), *d},
                     &order);
    if (!connect_to_root(fd, d->o->socket) || !send_order(fd, &order, content)) {
        result = -errno;
        (void)close(fd);
    }
    pr_buf_fini(&order);
    return result;
}

static void await_reply(const struct agent_delivery *d, int fd, struct pr_buf *out)
{
    const char *why = fd < 0 ? strerror(-fd) : "";
    uint64_t deadline = pr_clock_now().mono.ms + REPLY_MS;
    size_t before = out->len;
    bool whole = false;
    while (fd >= 0 && !whole && pr_socket_wait(fd, POLLIN, deadline) && pr_socket_receive(fd, out, deadline, &why) == 0)
        whole = out->ptr[out->len - 1] == '\n';
    if (!whole) {
        out->len = before;
        dlv_agent_say(out, fd < 0 ? "4.4.1" : "4.3.0",
                      "postrider-local does not answer at %s (%s): start that service, or see its log", d->o->socket,
                      why);
    }
    if (fd >= 0)
        (void)close(fd);
}

static bool check(const struct agent_delivery *d, struct pr_buf *out)
{
    size_t before = out->len;
    await_reply(d, place(d, -1), out);
    if (out->ptr[before] == '2')
        out->len = before;
    return out->len == before;
}

static void deliver(const struct agent_delivery *d, struct pr_buf *out) { await_reply(d, place(d, d->content), out); }

const struct agent_ops dlv_agent_local = {.check = check, .deliver = deliver};
