/* pass_fd.h - bytes with at most one descriptor, over a unix socket. Both return what sendmsg and recvmsg do. */
#ifndef PR_SYS_PASS_FD_H
#define PR_SYS_PASS_FD_H

#include <sys/types.h>

#include "common/base/slice.h"

/* fd < 0: none. */
ssize_t pr_fd_send(int socket, struct pr_slice bytes, int fd);
/* *ret_fd is -1 if there was none. EMFILE: there were several, or this process has no room for one. */
ssize_t pr_fd_receive(int socket, void *bytes, size_t size, int *ret_fd);

#endif
