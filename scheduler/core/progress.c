#include "scheduler/core/progress.h"

#include "common/base/alloc.h"

enum {
    DOUBLINGS_MAX = 8,
    BUSY = 100, /* a flow that ends so many attempts waits for its own volume, which another source would not cure */
};

void sched_slow_path_found(struct slow_path *p, bool stalled, pr_mono now)
{
    bool same_stall = p->stalled && pr_mono_since(now, p->found) < SLOW_PATH_PATIENCE_MS; /* of another flow */
    p->stalls += stalled && !same_stall && p->stalls < DOUBLINGS_MAX;
    p->stalled = stalled;
    p->found = now;
}

uint64_t sched_slow_path_patience_ms(const struct slow_path *p)
{
    return (uint64_t)SLOW_PATH_PATIENCE_MS << (p == NULL ? 0 : p->stalls);
}

bool sched_slow_path_is_over(const struct slow_path *p, pr_mono now)
{
    return pr_mono_since(now, p->found) >= PR_MAX((uint64_t)SLOW_PATH_AVOIDED_MS, 4 * sched_slow_path_patience_ms(p));
}

bool sched_progress_stalls(struct progress *p, uint64_t due, uint64_t patience_ms, pr_mono now)
{
    bool moves = due == 0 || p->ended >= PR_MIN(p->due, (uint64_t)BUSY);
    bool stalls = !moves && pr_mono_since(now, p->since) >= patience_ms;
    if (moves || stalls)
        *p = (struct progress){now, due, 0};
    return stalls;
}
