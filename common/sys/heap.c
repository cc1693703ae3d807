#include "common/sys/heap.h"

#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "common/base/slice.h"
#include "common/sys/thread.h"

enum { LOOK_EVERY_S = 30, GROWN_BYTES = 16 * 1024 * 1024, GROWN_PART = 16, BUSY_PERCENT = 3, BUSY_LOOKS_MAX = 10 };

/* The second number in /proc/self/statm less the third, in pages. */
size_t pr_heap_used(void)
{
    char text[128];
    uint64_t pages = 0, of_files = 0;
    int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? -1 : read(fd, text, sizeof text);
    if (fd >= 0)
        (void)close(fd);
    if (n <= 0)
        return 0;
    struct pr_slice rest = pr_slice(text, (size_t)n);
    (void)pr_slice_cut(rest, ' ', &rest);
    if (pr_parse_u64(pr_slice_cut(rest, ' ', &rest), UINT32_MAX, &pages) != 0 ||
        pr_parse_u64(pr_slice_cut(rest, ' ', &rest), pages, &of_files) != 0)
        return 0;
    return (size_t)(pages - of_files) * (size_t)sysconf(_SC_PAGESIZE);
}

void pr_heap_trim(void)
{
#ifdef __GLIBC__
    (void)malloc_trim(0);
#endif
}

size_t pr_heap_look(size_t *kept)
{
    size_t before = pr_heap_used();
    if (before < *kept)
        *kept = before;
    if (before - *kept < GROWN_BYTES + *kept / GROWN_PART)
        return 0;
    pr_heap_trim();
    *kept = pr_heap_used();
    return before > *kept ? before - *kept : 0;
}

bool pr_heap_look_is_due(struct pr_heap_pace *p, uint64_t processor_ms)
{
    bool busy = processor_ms - p->processor_ms >= (uint64_t)LOOK_EVERY_S * 1000 * BUSY_PERCENT / 100;
    p->processor_ms = processor_ms;
    p->put_off = busy && p->put_off + 1 < BUSY_LOOKS_MAX ? p->put_off + 1 : 0;
    return p->put_off == 0;
}

static uint64_t processor_ms(void)
{
    struct rusage r = {0};
    (void)getrusage(RUSAGE_SELF, &r);
    return (uint64_t)((r.ru_utime.tv_sec + r.ru_stime.tv_sec) * 1000 + (r.ru_utime.tv_usec + r.ru_stime.tv_usec) / 1000);
}

static void *watch(void *data)
{
    struct pr_heap_pace pace = {0};
    size_t kept = 0;
    (void)data;
    for (;;) {
        const struct timespec pause = {.tv_sec = LOOK_EVERY_S};
        (void)nanosleep(&pause, NULL);
        if (pr_heap_look_is_due(&pace, processor_ms()))
            (void)pr_heap_look(&kept);
    }
    return NULL;
}

void pr_heap_watch(void)
{
    pthread_attr_t detached;
    pthread_t thread;
    (void)pthread_attr_init(&detached);
    (void)pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
    (void)pr_thread_start(&thread, &detached, watch, NULL); /* without it only memory is lost */
    (void)pthread_attr_destroy(&detached);
}
