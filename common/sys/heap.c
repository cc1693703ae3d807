#include "common/sys/heap.h"

#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <time.h>
#include <unistd.h>

#include "common/base/slice.h"
#include "common/sys/thread.h"

enum { LOOK_EVERY_S = 30, GROWN_BYTES = 16 * 1024 * 1024, GROWN_PART = 16 };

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

static void *watch(void *data)
{
    size_t kept = 0;
    (void)data;
    for (;;) {
        const struct timespec pause = {.tv_sec = LOOK_EVERY_S};
        (void)nanosleep(&pause, NULL);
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
