#include "deliverer/core/lag.h"

#include "common/base/alloc.h"

enum { HIGH_MS = 30, STALL_MS = 500, LATELY_MS = 5000 };

static uint64_t overdue_ms(const struct dlv_lag *lag, pr_mono now)
{
    return lag->due.ms == 0 ? 0 : pr_mono_since(now, lag->due);
}

void dlv_lag_sleep(struct dlv_lag *lag, pr_mono due, pr_mono now) { lag->due.ms = PR_MAX(due.ms, now.ms); }

void dlv_lag_wake(struct dlv_lag *lag, pr_mono now)
{
    uint64_t late_ms = PR_MIN(overdue_ms(lag, now), (uint64_t)STALL_MS);
    lag->worst_ms = PR_MAX(lag->worst_ms, late_ms);
    if (late_ms == STALL_MS)
        lag->stalled_at = now;
    if (pr_mono_since(now, lag->period) < DLV_LAG_PERIOD_MS)
        return;
    lag->period = now;
    lag->ms = (lag->ms + lag->worst_ms) / 2;
    lag->worst_ms = 0;
    if (dlv_lag_is_high(lag))
        lag->late_at = now;
}

bool dlv_lag_is_high(const struct dlv_lag *lag) { return lag->ms >= HIGH_MS; }

uint64_t dlv_lag_excess_ms(const struct dlv_lag *lag)
{
    return PR_MAX(PR_MAX(lag->ms, lag->worst_ms), (uint64_t)HIGH_MS) - HIGH_MS;
}

bool dlv_lag_was_high(const struct dlv_lag *lag, pr_mono now)
{
    return lag->late_at.ms != 0 && pr_mono_since(now, lag->late_at) < LATELY_MS;
}

bool dlv_lag_has_stalled(const struct dlv_lag *lag, pr_mono since, pr_mono now)
{
    return lag->stalled_at.ms > since.ms || overdue_ms(lag, now) >= STALL_MS;
}
