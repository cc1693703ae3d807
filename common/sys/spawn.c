#include "common/sys/spawn.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <sys/socket.h>
#include <unistd.h>

/* Not uv_spawn: its fork copies the page tables of the whole process while the loop waits. */
int pr_spawn(const struct pr_spawn *s, int *ret_fd, pid_t *ret_pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return errno;
    (void)sigemptyset(&none);
    (void)sigfillset(&all);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, ends[1], STDIN_FILENO);
    if (s->foreign)
        (void)posix_spawn_file_actions_adddup2(&files, ends[1], STDOUT_FILENO);
    (void)posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setsigdefault(&attributes, s->foreign ? &all : &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSID);
    int error = posix_spawn(ret_pid, s->path, &files, &attributes, s->arguments, s->environment);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)close(ends[1]);
    if (error != 0)
        (void)close(ends[0]);
    *ret_fd = error == 0 ? ends[0] : -1;
    return error;
}

bool pr_program_dir(struct pr_buf *out)
{
    enum { PATH_LEN = 4096 };
    ssize_t n = readlink("/proc/self/exe", pr_buf_reserve(out, PATH_LEN), PATH_LEN);
    if (n <= 0)
        return false;
    size_t slash = pr_slice_rfind(pr_slice(out->ptr, (size_t)n), '/');
    out->len = slash == SIZE_MAX ? 0 : slash;
    return true;
}
