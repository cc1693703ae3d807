#include "common/sys/thread.h"

#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/sys/file.h"

enum { NICER = 5 };

int pr_thread_start(pthread_t *ret, const pthread_attr_t *attr, void *(*run)(void *data), void *data)
{
    sigset_t all, before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int err = pthread_create(ret, attr, run, data);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return err;
}

void pr_thread_lower_priority(void)
{
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), getpriority(PRIO_PROCESS, (id_t)getpid()) + NICER);
}

uint64_t pr_thread_time_us(void)
{
    struct timespec t = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

void pr_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attr;
    (void)pthread_condattr_init(&attr);
    (void)pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    (void)pthread_cond_init(cond, &attr);
    (void)pthread_condattr_destroy(&attr);
}

struct timespec pr_cond_deadline(uint64_t ms)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    uint64_t ns = (uint64_t)t.tv_nsec + ms % 1000 * 1000000;
    return (struct timespec){.tv_sec = t.tv_sec + (time_t)(ms / 1000 + ns / 1000000000),
                             .tv_nsec = (long)(ns % 1000000000)};
}

uint64_t pr_thread_waited_us(void)
{
    uint64_t waited_ns = 0;
    struct pr_buf text = {0};
    struct pr_slice rest;
    if (pr_file_read("/proc/thread-self/schedstat", 128, &text) == 0) {
        (void)pr_slice_cut(pr_buf_slice(&text), ' ', &rest);
        (void)!pr_parse_u64(pr_slice_cut(rest, ' ', &rest), UINT64_MAX, &waited_ns);
    }
    pr_buf_fini(&text);
    return waited_ns / 1000;
}
