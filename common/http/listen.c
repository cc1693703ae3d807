#include "common/http/listen.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/sys/any_host.h"
#include "common/sys/broker.h"
#include "common/sys/unix_path.h"

enum { BACKLOG = 4096 };

static int listen_fail(int fd, const char **reterr_why)
{
    *reterr_why = strerror(errno);
    if (fd >= 0)
        (void)close(fd);
    return PR_EIO;
}

int pr_http_listen_unix(const char *path, int *ret_fd, const char **reterr_why)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    if (pr_brokered()) {
        *ret_fd = pr_broker_ask(PR_BROKER_BIND, path, 0);
        return *ret_fd >= 0 && listen(*ret_fd, BACKLOG) == 0 ? 0 : listen_fail(*ret_fd, reterr_why);
    }
    if (pr_unix_path_prepare(path, reterr_why) != 0)
        return PR_EIO;
    memcpy(a.sun_path, path, strlen(path));
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&a, sizeof a) != 0 || chmod(path, 0660) != 0 ||
        listen(fd, BACKLOG) != 0)
        return listen_fail(fd, reterr_why);
    *ret_fd = fd;
    return 0;
}

static int listen_at(const struct addrinfo *a, int *ret_fd, const char **reterr_why)
{
    int on = 1, fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        bind(fd, a->ai_addr, a->ai_addrlen) != 0 || listen(fd, BACKLOG) != 0)
        return listen_fail(fd, reterr_why);
    *ret_fd = fd;
    return 0;
}

/* getaddrinfo takes the port only as text, so it is set afterwards. */
static void set_port(struct sockaddr *a, uint16_t port)
{
    if (a->sa_family == AF_INET6)
        ((struct sockaddr_in6 *)(void *)a)->sin6_port = htons(port);
    else if (a->sa_family == AF_INET)
        ((struct sockaddr_in *)(void *)a)->sin_port = htons(port);
}

int pr_http_listen_tcp(const char *host, uint16_t port, int *ret_fd, const char **reterr_why)
{
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    struct addrinfo *list;
    int rc = getaddrinfo(host == NULL || host[0] == '\0' ? NULL : pr_any_host(host), "0", &hints, &list);
    if (rc != 0) {
        *reterr_why = gai_strerror(rc);
        return PR_EIO;
    }
    set_port(list->ai_addr, port);
    rc = listen_at(list, ret_fd, reterr_why);
    freeaddrinfo(list);
    return rc;
}

uint16_t pr_http_listen_port(int fd)
{
    struct sockaddr_storage a;
    socklen_t n = sizeof a;
    if (getsockname(fd, (struct sockaddr *)&a, &n) != 0)
        return 0;
    if (a.ss_family == AF_INET6)
        return ntohs(((struct sockaddr_in6 *)(void *)&a)->sin6_port);
    return a.ss_family == AF_INET ? ntohs(((struct sockaddr_in *)(void *)&a)->sin_port) : 0;
}
