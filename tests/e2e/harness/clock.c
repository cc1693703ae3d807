/* The clock of the tests (clock.py), preloaded into every process that they start. It acts only in our own programs.
 * time() is left alone: certificates and the times of files are compared with it. libfaketime hangs with ASan. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { SECOND = 1000000000, WAKE = SIGWINCH, PAUSE_ONE_IN = 100, PAUSE_MAX_NS = SECOND / 10 };

struct offsets {
    int64_t wall_ns, skipped_ns;
};
static const struct offsets none;
static const volatile struct offsets *shared = &none, *own = &none;
static int pauses;
static int (*next_clock_gettime)(clockid_t, struct timespec *);

/* The timed wait that this thread is in: as it was asked for, and by the machine's clock. */
static _Thread_local struct {
    struct timespec asked, real;
    clockid_t clock;
} waiting;

static int64_t offset_of(clockid_t id)
{
    if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)
        return shared->skipped_ns + shared->wall_ns + own->wall_ns;
    return id == CLOCK_MONOTONIC || id == CLOCK_MONOTONIC_COARSE || id == CLOCK_BOOTTIME ? shared->skipped_ns : 0;
}

static struct timespec moved(struct timespec t, int64_t by_ns)
{
    int64_t ns = t.tv_nsec + by_ns % SECOND + SECOND, s = t.tv_sec + (by_ns / SECOND - 1 + ns / SECOND);
    return s < 0 ? (struct timespec){0} : (struct timespec){s, ns % SECOND};
}

int clock_gettime(clockid_t id, struct timespec *t)
{
    int rc = next_clock_gettime != NULL ? next_clock_gettime(id, t) : (int)syscall(SYS_clock_gettime, id, t);
    if (rc == 0)
        *t = moved(*t, offset_of(id));
    return rc;
}

static void *next(void **kept, const char *name) { return *kept != NULL ? *kept : (*kept = dlsym(RTLD_NEXT, name)); }
#define NEXT(name)                                                                                                     \
    ({                                                                                                                 \
        static void *kept;                                                                                             \
        (__typeof__(&name))next(&kept, #name);                                                                         \
    })

int gettimeofday(struct timeval *t, void *zone)
{
    int rc = NEXT(gettimeofday)(t, zone);
    if (shared != &none) {
        struct timespec now = moved((struct timespec){t->tv_sec, t->tv_usec * 1000}, offset_of(CLOCK_REALTIME));
        *t = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    }
    return rc;
}

/* ---- waits: when the clock has advanced, each thread gets WAKE, which it takes only while it waits here ---- */

static void mask_wake(int how)
{
    const uint64_t set = 1ULL << (WAKE - 1);
    (void)syscall(SYS_rt_sigprocmask, how, &set, NULL, sizeof set);
}

/* After a signal glibc reads the deadline again. */
static void on_wake(int number)
{
    (void)number;
    waiting.real = moved(waiting.asked, -offset_of(waiting.clock));
}

int pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t id, const struct timespec *until)
{
    if (shared == &none)
        return NEXT(pthread_cond_clockwait)(cond, mutex, id, until);
    waiting.asked = *until;
    waiting.clock = id;
    on_wake(WAKE);
    mask_wake(SIG_UNBLOCK);
    int rc = NEXT(pthread_cond_clockwait)(cond, mutex, id, &waiting.real);
    mask_wake(SIG_BLOCK);
    return rc;
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until)
{
    if (shared == &none)
        return NEXT(pthread_cond_timedwait)(cond, mutex, until);
    const time_t longest_uptime = 1000000000; /* a condition does not tell its clock */
    return pthread_cond_clockwait(cond, mutex, until->tv_sec > longest_uptime ? CLOCK_REALTIME : CLOCK_MONOTONIC,
                                  until);
}

/* As if the machine had other work. The name tells idle.py that the thread is not idle. */
static void pause_at_random(void)
{
    uint32_t dice[2];
    char name[16];
    if (syscall(SYS_getrandom, dice, sizeof dice, 0) < 0 || dice[0] % PAUSE_ONE_IN != 0)
        return;
    (void)syscall(SYS_prctl, PR_GET_NAME, name);
    (void)syscall(SYS_prctl, PR_SET_NAME, "paused");
    (void)syscall(SYS_nanosleep, &(struct timespec){0, dice[1] % PAUSE_MAX_NS}, NULL);
    (void)syscall(SYS_prctl, PR_SET_NAME, name);
}

int epoll_pwait(int fd, struct epoll_event *events, int most, int timeout_ms, const sigset_t *mask)
{
    uint64_t set = 0;
    if (shared == &none || mask != NULL)
        return NEXT(epoll_pwait)(fd, events, most, timeout_ms, mask);
    (void)syscall(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &set, sizeof set);
    set &= timeout_ms > 0 ? ~(1ULL << (WAKE - 1)) : ~0ULL;
    int n = (int)syscall(SYS_epoll_pwait, fd, events, most, timeout_ms, &set, sizeof set);
    if (n > 0 && pauses)
        pause_at_random();
    return n;
}

int epoll_wait(int fd, struct epoll_event *events, int most, int timeout_ms)
{
    return epoll_pwait(fd, events, most, timeout_ms, NULL);
}

static const struct offsets *map(const char *variable)
{
    const char *path = getenv(variable);
    int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return &none;
    const struct offsets *mapped = mmap(NULL, sizeof *mapped, PROT_READ, MAP_SHARED, fd, 0);
    (void)close(fd);
    return mapped == MAP_FAILED ? &none : mapped;
}

__attribute__((constructor)) static void start(void)
{
    char program[4096] = "/";
    next_clock_gettime = NEXT(clock_gettime);
    if (readlink("/proc/self/exe", program, sizeof program - 1) < 0 ||
        strncmp(strrchr(program, '/'), "/postrider", strlen("/postrider")) != 0)
        return;
    mask_wake(SIG_BLOCK);
    /* Past ThreadSanitizer, which would delay the handler. */
    (void)NEXT(sigaction)(WAKE, &(struct sigaction){.sa_handler = on_wake, .sa_flags = SA_RESTART}, NULL);
    shared = map("TEST_CLOCK");
    own = map("TEST_OWN_CLOCK");
    const char *wanted = getenv("POSTRIDER_PAUSES");
    pauses = wanted != NULL && wanted[0] != '\0';
}
