/* lag.h - a lane's own delay: how late it gets to its timers. Replies wait for it just as long, whether the lane itself
 * or another process uses the processor.
 *
 * Owns: nothing; all zero is the start. Thread: any one. */
#ifndef PR_DELIVERER_CORE_LAG_H
#define PR_DELIVERER_CORE_LAG_H

#include <stdbool.h>

#include "common/base/clock.h"

enum { DLV_LAG_PERIOD_MS = 250 };

struct dlv_lag {
    pr_mono due; /* of the timer; 0: none is set */
    pr_mono period, late_at, stalled_at;
    uint64_t worst_ms; /* of this period */
    uint64_t ms;       /* moving average of the periods' worst */
};

/* The lane has set its timer; it begins a turn. */
void dlv_lag_sleep(struct dlv_lag *lag, pr_mono due, pr_mono now);
void dlv_lag_wake(struct dlv_lag *lag, pr_mono now);
/* The delay costs open connections some of their throughput: now; in the last seconds. */
bool dlv_lag_is_high(const struct dlv_lag *lag);
bool dlv_lag_was_high(const struct dlv_lag *lag, pr_mono now);
/* By how much the recent delay is too high. */
uint64_t dlv_lag_excess_ms(const struct dlv_lag *lag);
/* Since then the lane has kept a host waiting for so long that the host may have given up. */
bool dlv_lag_has_stalled(const struct dlv_lag *lag, pr_mono since, pr_mono now);

#endif
