/* tick.h - periodic work runs at fixed points of each second of the monotonic clock. Waking a thread costs more than
 * most of that work, and this way one wake-up serves all timers of a thread, and one packet all frames for a peer.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_BASE_TICK_H
#define PR_BASE_TICK_H

#include "common/base/clock.h"

/* Each tick of a longer period is also one of the shorter periods. */
enum { PR_TICK_SECOND_MS = 1000, PR_TICK_SLOW_MS = 333, PR_TICK_FAST_MS = 111 };

/* The time until the next tick: between 0.1 and 1.1 periods. The period is rounded up, so that a whole number of them
 * makes a second; one above a second is returned as it is. */
uint64_t pr_tick_in(uint64_t now_ms, uint64_t period_ms);

static inline pr_mono pr_tick_after(pr_mono now, uint64_t period_ms)
{
    return pr_mono_add(now, pr_tick_in(now.ms, period_ms));
}

#endif
