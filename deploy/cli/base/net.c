#include "deploy/cli/base/net.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/net/client/socket.h"
#include "common/sys/any_host.h"
#include "deploy/cli/base/cli.h"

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

int cli_parse_address(const char *text, struct pr_arena *arena, struct pr_hostport *ret)
{
    struct pr_slice s = pr_slice_str(text);
    if (pr_slice_starts(s, PR_SLICE_LIT("unix:/"))) {
        *ret = (struct pr_hostport){NULL, 0, pr_arena_cstr(arena, pr_slice_from(s, 5))};
        return CLI_OK;
    }
    size_t colon = pr_slice_rfind(s, ':');
    uint32_t port = 0;
    if (colon == SIZE_MAX || pr_parse_u32(pr_slice_from(s, colon + 1), 65535, &port) != PR_OK)
        return cli_fail(CLI_USAGE, "\"%s\" is not an address like 127.0.0.1:2525, [::1]:2525, host:25, unix:/path", text);
    struct pr_slice host = pr_slice_head(s, colon);
    if (host.len > 2 && host.ptr[0] == '[' && host.ptr[host.len - 1] == ']')
        host = pr_slice(host.ptr + 1, host.len - 2);
    *ret = (struct pr_hostport){pr_arena_cstr(arena, host), (uint16_t)port, NULL};
    return CLI_OK;
}
