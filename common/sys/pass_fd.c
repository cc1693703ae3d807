#include "common/sys/pass_fd.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

ssize_t pr_fd_send(int socket, struct pr_slice bytes, int fd)
{
    _Alignas(struct cmsghdr) char room[CMSG_SPACE(sizeof fd)] = {0};
    struct iovec all = {(void *)bytes.ptr, bytes.len};
    struct msghdr m = {
        .msg_iov = &all, .msg_iovlen = 1, .msg_control = room, .msg_controllen = fd < 0 ? 0 : sizeof room};
    struct cmsghdr *c = CMSG_FIRSTHDR(&m);
    if (c != NULL) {
        *c = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
        memcpy(CMSG_DATA(c), &fd, sizeof fd);
    }
    ssize_t n;
    do
        n = sendmsg(socket, &m, MSG_NOSIGNAL);
    while (n < 0 && errno == EINTR);
    return n;
}

ssize_t pr_fd_receive(int socket, void *bytes, size_t size, int *ret_fd)
{
    _Alignas(struct cmsghdr) char room[CMSG_SPACE(sizeof *ret_fd)];
    struct iovec all = {bytes, size};
    /* Not all of the room, whose padding would take a second descriptor. */
    struct msghdr m = {
        .msg_iov = &all, .msg_iovlen = 1, .msg_control = room, .msg_controllen = CMSG_LEN(sizeof *ret_fd)};
    ssize_t n;
    do
        n = recvmsg(socket, &m, MSG_CMSG_CLOEXEC);
    while (n < 0 && errno == EINTR);
    const struct cmsghdr *c = n < 0 ? NULL : CMSG_FIRSTHDR(&m);
    *ret_fd = -1;
    if (c != NULL && c->cmsg_type == SCM_RIGHTS && c->cmsg_len == CMSG_LEN(sizeof *ret_fd))
        memcpy(ret_fd, CMSG_DATA(c), sizeof *ret_fd);
    if (n < 0 || (m.msg_flags & MSG_CTRUNC) == 0)
        return n;
    if (*ret_fd >= 0)
        (void)close(*ret_fd);
    *ret_fd = -1;
    errno = EMFILE;
    return -1;
}
