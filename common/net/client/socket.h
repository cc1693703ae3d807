/* socket.h - a stream to a server, for threads that may block. Every call ends at its deadline, a time of pr_now.mono.
 *
 * Owns: nothing; the caller closes the descriptor. Thread: any. Errors: PR_ETIMEOUT or as stated, with a static text
 * for people. */
#ifndef PR_CLIENT_SOCKET_H
#define PR_CLIENT_SOCKET_H

#include "common/base/buf.h"

struct pr_socket_address {
    const char *path; /* of a unix socket; NULL: host and port */
    const char *host;
    uint16_t port;
    /* It is an address that one of our daemons listens on. A wildcard then means this machine, and in a folder where
     * every user can create sockets, another user's socket is refused. */
    bool ours;
};
/* From a struct pr_hostport. */
#define PR_SOCKET_OURS(at) ((struct pr_socket_address){(at)->unix_path, (at)->host, (at)->port, true})

/* Sets *ret_fd only if it succeeds. PR_EUNAVAIL: no connection; PR_EDENIED. */
PR_MUST_USE int pr_socket_connect(struct pr_socket_address to, uint64_t deadline_ms, int *ret_fd,
                                  const char **reterr_text);
/* The check of `ours`, for a unix socket that was connected in another way. */
bool pr_socket_is_trusted(struct pr_socket_address to, int fd);
/* PR_ECLOSED, PR_EIO. */
PR_MUST_USE int pr_socket_send(int fd, struct pr_slice bytes, uint64_t deadline_ms, const char **reterr_text);
/* Appends what has come, at least one octet. PR_ECLOSED, PR_EIO. */
PR_MUST_USE int pr_socket_receive(int fd, struct pr_buf *out, uint64_t deadline_ms, const char **reterr_text);
/* Waits for events of poll(2). False, with errno: they did not come in time. */
bool pr_socket_wait(int fd, short events, uint64_t deadline_ms);

#endif
