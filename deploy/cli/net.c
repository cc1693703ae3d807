#include "deploy/cli/net.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/net/client/socket.h"
#include "common/sys/any_host.h"
#include "deploy/cli/cli.h"

int cli_probe(const struct pr_hostport *at, uint64_t timeout_ms, const char **reterr_text)
{
    int fd;
    PR_TRY(pr_socket_connect(PR_SOCKET_OURS(at), cli_now_ms() + timeout_ms, &fd, reterr_text));
    (void)close(fd);
    return PR_OK;
}

int cli_listen(const struct pr_hostport *at)
{
    struct addrinfo hints = {
        .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV | AI_PASSIVE};
    struct addrinfo *list = NULL;
    char port[8];
    int one = 1;
    (void)snprintf(port, sizeof port, "%u", (unsigned)at->port);
    if (at->host == NULL || getaddrinfo(pr_any_host(at->host), port, &hints, &list) != 0) {
        errno = EINVAL;
        return -1;
    }
    int fd = socket(list->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0) {
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
        if (bind(fd, list->ai_addr, list->ai_addrlen) != 0 || listen(fd, 511) != 0) {
            int err = errno;
            (void)close(fd);
            errno = err;
            fd = -1;
        }
    }
    freeaddrinfo(list);
    return fd;
}

uint16_t cli_free_port(uint16_t wanted)
{
    char host[] = "127.0.0.1";
    struct pr_hostport at = {host, wanted, NULL};
    int fd = cli_listen(&at);
    if (fd < 0 && wanted != 0)
        return cli_free_port(0);
    struct sockaddr_in in = {0};
    socklen_t len = sizeof in;
    bool ok = fd >= 0 && getsockname(fd, (struct sockaddr *)&in, &len) == 0;
    if (fd >= 0)
        (void)close(fd);
    return ok ? ntohs(in.sin_port) : 0;
}
