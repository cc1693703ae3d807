#include "common/net/descriptors.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/problems.h"

enum { OWN_MAX = 256, PAUSE_NS = 10 * 1000 * 1000, PROBLEM_MS = 60 * 1000 };

uint64_t pr_descriptors_limit(void)
{
    struct rlimit r;
    return getrlimit(RLIMIT_NOFILE, &r) == 0 && r.rlim_cur < INT32_MAX ? r.rlim_cur : INT32_MAX;
}

uint64_t pr_descriptors_for_clients(void) { return pr_descriptors_limit() / 4 * 3; }

static bool is_kept(int fd)
{
    uint64_t limit = pr_descriptors_limit();
    return (uint64_t)fd >= limit - PR_MIN(limit / 8, (uint64_t)OWN_MAX);
}

bool pr_descriptors_used_up(void)
{
    int fd = eventfd(0, EFD_CLOEXEC);
    if (fd < 0)
        return errno == EMFILE || errno == ENFILE;
    (void)close(fd);
    return is_kept(fd);
}

void pr_descriptors_complain(struct pr_log *log)
{
    pr_problem(log, PR_PROBLEM_FILES_LOW, PR_SLICE_LIT("open files"), PROBLEM_MS,
               "Connections are refused, because the process may open only %" PRIu64
               " files. Raise its limit (LimitNOFILE, ulimit -n).",
               pr_descriptors_limit());
}

/* NULL without a sanitizer. ThreadSanitizer can crash at the close of a descriptor whose accept it has not seen. */
__attribute__((weak)) int pr_sanitizer_accept4(int fd, struct sockaddr *addr, socklen_t *addr_len,
                                               int flags) __asm__("__interceptor_accept4");

/* Takes the place of the C library's function for the whole process. When no descriptor is left, libuv, libmicrohttpd
 * and ZeroMQ call it again at once without end, libuv without ever returning to its loop, and ZeroMQ aborts on a unix
 * socket. None of them has a hook for that, but all three handle EAGAIN and ECONNABORTED. */
int accept4(int fd, __SOCKADDR_ARG addr, socklen_t *restrict addr_len, int flags)
{
    int client = pr_sanitizer_accept4 != NULL ? pr_sanitizer_accept4(fd, addr.__sockaddr__, addr_len, flags)
                                              : (int)syscall(SYS_accept4, fd, addr.__sockaddr__, addr_len, flags);
    if (client >= 0 && is_kept(client)) {
        (void)close(client);
        errno = ECONNABORTED;
        return -1;
    }
    if (client < 0 && (errno == EMFILE || errno == ENFILE)) {
        (void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
        errno = EAGAIN;
    }
    return client;
}
