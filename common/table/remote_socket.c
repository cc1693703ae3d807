/* remote_socket.c - the connections of tables that need no client library for them. */
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/client/socket.h"
#include "common/sys/tcp.h"
#include "common/table/remote.h"

bool pr_remote_dial(const struct remote_link *l, const struct remote_server *to, uint16_t port, int *ret_fd,
                    struct pr_buf *reterr_why)
{
    const struct pr_socket_address address = {
        .path = to->path, .host = to->host, .port = to->port != 0 ? to->port : port};
    const char *why;
    if (pr_socket_connect(address, l->deadline_ms, ret_fd, &why) == 0) {
        pr_tcp_watch(*ret_fd, PR_TCP_DEAD_MS);
        return true;
    }
    pr_buf_str(reterr_why, why);
    return false;
}

bool pr_remote_socket_connect(struct remote_link *l, struct pr_buf *reterr_why)
{
    int fd;
    if (!pr_remote_dial(l, &l->set->servers[l->server], 0, &fd, reterr_why))
        return false;
    l->handle = pr_memdup(&fd, sizeof fd);
    return true;
}

void pr_remote_socket_disconnect(struct remote_link *l)
{
    (void)close(*(const int *)l->handle);
    pr_free(l->handle);
    l->handle = NULL;
}

bool pr_remote_has_ports(const struct remote_settings *s, struct pr_buf *reterr_why)
{
    for (size_t i = 0; i < s->n_servers; i++)
        if (s->servers[i].path == NULL && s->servers[i].port == 0) {
            pr_buf_printf(reterr_why, "%s: there is no port", s->servers[i].text);
            return false;
        }
    return true;
}
