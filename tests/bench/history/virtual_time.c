/* A clock that stands still until virtual_time.py moves it. It is preloaded into the daemons, and the driver loads it
 * too. The clock of the end-to-end tests keeps running between its jumps, so a busy machine would show in the figures,
 * and the deliverer takes each of those jumps for a lack of processor time. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { SECOND = 1000000000, MILLISECOND = 1000000, WAKE = SIGWINCH, THREADS_MAX = 1024, QUIET_YIELDS = 2 };
enum { READING_NS = 250 }; /* each reading moves the clock, so that a loop which waits for it ends */

struct sleeper {
    _Atomic int64_t until_ns; /* 0: it is in no timed wait */
    pid_t process, thread;
};

static struct {
    _Atomic int64_t now_ns;
    int64_t wall_offset_ns;
    _Atomic int n_sleepers;
    struct sleeper sleepers[THREADS_MAX];
} * shared;

static __typeof__(&pthread_cond_clockwait) next_clockwait;
static _Thread_local struct sleeper *me;
static _Thread_local struct timespec real_deadline;

/* ---- in the daemons ---- */

static int64_t offset_of(clockid_t id)
{
    return id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE ? shared->wall_offset_ns : 0;
}

int clock_gettime(clockid_t id, struct timespec *t)
{
    if (shared == NULL || id < 0 || id == CLOCK_THREAD_CPUTIME_ID || id == CLOCK_PROCESS_CPUTIME_ID)
        return (int)syscall(SYS_clock_gettime, id, t);
    int64_t ns = (shared->now_ns += READING_NS) + offset_of(id);
    *t = (struct timespec){ns / SECOND, ns % SECOND};
    return 0;
}

int gettimeofday(struct timeval *t, void *zone)
{
    struct timespec now;
    (void)zone;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    *t = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return 0;
}

static void wake_me_at(int64_t ns)
{
    if (me == NULL) {
        int index = shared->n_sleepers++;
        if (index >= THREADS_MAX)
            abort();
        me = &shared->sleepers[index];
        me->process = getpid();
        me->thread = gettid();
    }
    me->until_ns = ns;
}

static void mask_wake(int how)
{
    const uint64_t set = 1ULL << (WAKE - 1);
    (void)syscall(SYS_rt_sigprocmask, how, &set, NULL, sizeof set);
}

/* After a signal glibc reads the deadline again. */
static void on_wake(int number)
{
    (void)number;
    if (me != NULL)
        real_deadline.tv_sec = me->until_ns <= shared->now_ns ? 0 : INT32_MAX;
}

int pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t id, const struct timespec *until)
{
    if (shared == NULL || until->tv_sec >= INT64_MAX / SECOND)
        return next_clockwait(cond, mutex, id, until);
    wake_me_at(until->tv_sec * SECOND + until->tv_nsec - offset_of(id));
    on_wake(WAKE);
    mask_wake(SIG_UNBLOCK);
    int rc = next_clockwait(cond, mutex, CLOCK_MONOTONIC, &real_deadline);
    mask_wake(SIG_BLOCK);
    me->until_ns = 0;
    return rc;
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until)
{
    const time_t longest_uptime = 1000000000; /* a condition does not tell its clock */
    return pthread_cond_clockwait(cond, mutex, until->tv_sec > longest_uptime ? CLOCK_REALTIME : CLOCK_MONOTONIC,
                                  until);
}

int epoll_pwait(int fd, struct epoll_event *events, int most, int timeout_ms, const sigset_t *mask)
{
    const uint64_t only_wake = ~(1ULL << (WAKE - 1));
    if (shared == NULL || timeout_ms <= 0)
        return (int)syscall(SYS_epoll_pwait, fd, events, most, timeout_ms, mask, sizeof only_wake);
    wake_me_at((shared->now_ns / MILLISECOND + timeout_ms) * MILLISECOND);
    int n = (int)syscall(SYS_epoll_pwait, fd, events, most, -1, &only_wake, sizeof only_wake);
    me->until_ns = 0;
    return n;
}

int epoll_wait(int fd, struct epoll_event *events, int most, int timeout_ms)
{
    return epoll_pwait(fd, events, most, timeout_ms, NULL);
}

static void map_clock(void)
{
    const char *path = getenv("BENCH_CLOCK");
    int fd = path == NULL ? -1 : open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || ftruncate(fd, sizeof *shared) != 0)
        abort();
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (shared == MAP_FAILED)
        abort();
    (void)close(fd);
}

__attribute__((constructor)) static void start(void)
{
    next_clockwait = (__typeof__(next_clockwait))dlsym(RTLD_NEXT, "pthread_cond_clockwait");
    if (strncmp(program_invocation_short_name, "postrider-", strlen("postrider-")) != 0)
        return;
    mask_wake(SIG_BLOCK);
    (void)sigaction(WAKE, &(struct sigaction){.sa_handler = on_wake, .sa_flags = SA_RESTART}, NULL);
    map_clock();
}

/* ---- in the driver ---- */

void virtual_time_create(int64_t now_ns, int64_t wall_ns)
{
    map_clock();
    shared->now_ns = now_ns;
    shared->wall_offset_ns = wall_ns - now_ns;
}

static long context_switches(void)
{
    struct rusage usage;
    (void)getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_nivcsw;
}

/* Returns when no thread has work. The caller has the lowest priority on the daemons' only processor, so it keeps that
 * processor over a yield only if none of them wants it. */
void virtual_time_settle(void)
{
    long before;
    do {
        before = context_switches();
        for (int i = 0; i < QUIET_YIELDS; i++)
            (void)sched_yield();
    } while (context_switches() != before);
}

/* Moves the clock on, and wakes the threads whose time has come. */
void virtual_time_set(int64_t now_ns)
{
    if (now_ns > shared->now_ns)
        shared->now_ns = now_ns;
    for (int i = 0; i < shared->n_sleepers; i++) {
        const struct sleeper *s = &shared->sleepers[i];
        if (s->until_ns != 0 && s->until_ns <= now_ns)
            (void)tgkill(s->process, s->thread, WAKE);
    }
}
