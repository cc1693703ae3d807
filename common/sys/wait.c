#include "common/sys/wait.h"

#include <stdarg.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"

enum { PAUSE_STEP_NS = 100000, PAUSE_STEPS_MAX = 100 };

struct pr_wait pr_wait_begin(uint64_t timeout_ms)
{
    pr_mono now = pr_clock_now().mono;
    return (struct pr_wait){.began = now, .until = pr_mono_add(now, timeout_ms)};
}

void pr_wait_fini(struct pr_wait *w) { pr_buf_fini(&w->missing); }

/* A tenth of the time so far, so a short wait ends soon and a long one costs little. */
bool pr_wait_pause(const struct pr_wait *w)
{
    pr_mono now = pr_clock_now().mono;
    if (now.ms >= w->until.ms)
        return false;
    uint64_t steps = PR_MIN(1 + pr_mono_since(now, w->began), (uint64_t)PAUSE_STEPS_MAX);
    (void)nanosleep(&(struct timespec){.tv_nsec = (long)steps * PAUSE_STEP_NS}, NULL);
    return true;
}

void pr_wait_miss(struct pr_wait *w, const char *fmt, ...)
{
    va_list args;
    pr_buf_str(&w->missing, w->missing.len > 0 ? ", " : "");
    va_start(args, fmt);
    pr_buf_vprintf(&w->missing, fmt, args);
    va_end(args);
}
