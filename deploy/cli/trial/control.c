#include "deploy/cli/trial/control.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/json/read.h"
#include "deploy/cli/base/cli.h"

static bool address_of(const char *path, struct sockaddr_un *ret)
{
    *ret = (struct sockaddr_un){.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof ret->sun_path) {
        errno = ENAMETOOLONG;
        return false;
    }
    memcpy(ret->sun_path, path, strlen(path) + 1);
    return true;
}

static int control_fail(int fd)
{
    int err = errno;
    if (fd >= 0)
        (void)close(fd);
    errno = err;
    return -1;
}

int cli_control_listen(const char *path)
{
    struct sockaddr_un at;
    int one = 1;
    if (!address_of(path, &at))
        return -1;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    bool ok = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &one, sizeof one) == 0 &&
              bind(fd, (const struct sockaddr *)&at, sizeof at) == 0 && chmod(path, 0600) == 0;
    return ok ? fd : control_fail(fd);
}

bool cli_control_receive(int fd, struct control_request *ret)
{
    union {
        struct cmsghdr align;
        char bytes[CMSG_SPACE(sizeof(struct ucred))];
    } room = {0};
    struct iovec io = {ret->text, CONTROL_BYTES_MAX};
    struct msghdr m = {.msg_name = &ret->from,
                       .msg_namelen = sizeof ret->from,
                       .msg_iov = &io,
                       .msg_iovlen = 1,
                       .msg_control = &room,
                       .msg_controllen = sizeof room};
    ssize_t n = recvmsg(fd, &m, MSG_CMSG_CLOEXEC);
    if (n < 0)
        return false;
    ret->text[n] = '\0';
    ret->from_len = m.msg_namelen;
    const struct cmsghdr *c = CMSG_FIRSTHDR(&m);
    struct ucred who;
    if (c == NULL || c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_CREDENTIALS)
        return false;
    memcpy(&who, CMSG_DATA(c), sizeof who);
    return who.uid == 0 || who.uid == geteuid();
}

void cli_control_answer(int fd, const struct control_request *to, const json_t *answer)
{
    char *text = json_dumps(answer, JSON_COMPACT);
    /* Do not wait: a client that does not read its answer loses it. */
    if (text != NULL)
        (void)!sendto(fd, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL, (const struct sockaddr *)&to->from,
                      to->from_len);
    pr_free(text);
}

static int wait_answer(int fd, uint64_t deadline_ms, json_t **ret)
{
    char text[CONTROL_BYTES_MAX];
    for (;;) {
        uint64_t now = cli_now_ms();
        if (now >= deadline_ms)
            return PR_ETIMEOUT;
        struct pollfd p = {.fd = fd, .events = POLLIN};
        if (poll(&p, 1, (int)PR_MIN(deadline_ms - now, (uint64_t)60000)) <= 0)
            continue;
        ssize_t n = recv(fd, text, sizeof text, MSG_DONTWAIT);
        if (n < 0)
            return PR_ECLOSED;
        *ret = pr_tree_read(pr_slice(text, (size_t)n), JSON_REJECT_DUPLICATES, NULL);
        return json_is_object(*ret) ? PR_OK : PR_EPARSE;
    }
}

int cli_control_ask(const char *path, const char *request, uint64_t deadline_ms, json_t **ret)
{
    struct sockaddr_un at, any = {.sun_family = AF_UNIX};
    *ret = NULL;
    if (!address_of(path, &at))
        return PR_EUNAVAIL;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    /* The kernel chooses our address. After connect only the trial can send to it. */
    bool ok = fd >= 0 && bind(fd, (const struct sockaddr *)&any, sizeof any.sun_family) == 0 &&
              connect(fd, (const struct sockaddr *)&at, sizeof at) == 0 &&
              send(fd, request, strlen(request), MSG_NOSIGNAL | MSG_DONTWAIT) >= 0;
    int rc = ok ? wait_answer(fd, deadline_ms, ret) : PR_EUNAVAIL;
    if (rc != PR_OK) {
        json_decref(*ret);
        *ret = NULL;
    }
    if (fd >= 0)
        (void)close(fd);
    return rc;
}
