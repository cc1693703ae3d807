/* progress.h - tells whether a flow's due mail makes progress, and remembers the paths where it has not. A path is a
 * destination together with a source. Pure; all zero is the start of both structs. */
#ifndef PR_SCHEDULER_CORE_PROGRESS_H
#define PR_SCHEDULER_CORE_PROGRESS_H

#include <stdbool.h>

#include "common/base/clock.h"

enum { SLOW_PATH_PATIENCE_MS = 10000, SLOW_PATH_AVOIDED_MS = 5 * 60 * 1000 };

struct slow_path {
    pr_mono found; /* last time */
    unsigned stalls;
    bool stalled; /* last time; otherwise it deferred the mail */
};
void sched_slow_path_found(struct slow_path *p, bool stalled, pr_mono now);
/* It doubles with each stall, so that mail for a host that is slow for every source still gets through. p may be NULL.
 */
uint64_t sched_slow_path_patience_ms(const struct slow_path *p);
bool sched_slow_path_is_over(const struct slow_path *p, pr_mono now);

struct progress {
    pr_mono since;
    uint64_t due, ended; /* messages that were due then; attempts that have ended since */
};
/* Call it every second, with the messages that are due or being sent. True: the flow has stalled. */
bool sched_progress_stalls(struct progress *p, uint64_t due, uint64_t patience_ms, pr_mono now);

#endif
