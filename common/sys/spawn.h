/* spawn.h - starts a program that we talk to over a socket. Thread: any. */
#ifndef PR_SYS_SPAWN_H
#define PR_SYS_SPAWN_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/base/buf.h"

struct pr_spawn {
    const char *path;
    char *const *arguments, *const *environment;
    bool foreign; /* not one of ours: the socket is its standard output too, and it ignores no signal */
};

/* The program gets a session of its own, and the socket as its standard input. The caller closes *ret_fd and waits for
 * *ret_pid. Returns 0 or an errno. */
int pr_spawn(const struct pr_spawn *s, int *ret_fd, pid_t *ret_pid);

/* The folder of this program, which also contains our others. `out` is empty before. False: see errno. */
bool pr_program_dir(struct pr_buf *out);

#endif
