#include "common/base/slow/delay.h"

#include <stdlib.h>

#include "common/base/alloc.h"

enum {
    TIMES_WORSE = 5,
    DECAY_MS = 7000,
    PEAK_KEPT_MS = 5000, /* a long hang that is over must not hide the next part's */
    FAILS_MS = 3000,
    SAMPLE_MAX_MS = 2800, /* one pause of the judge is not enough: the peers may not have reported theirs yet */
    TOLERATED_PART = 20,
    PROBATION_MS = 20000,
};

void pr_delay_sample(struct pr_delay *d, uint64_t ms, uint64_t passed_ms)
{
    uint64_t kept_ms = PR_MIN((uint64_t)d->peak_ms, (uint64_t)PEAK_KEPT_MS) * DECAY_MS / (DECAY_MS + passed_ms);
    d->ms = (uint32_t)PR_MIN(ms, (uint64_t)UINT32_MAX);
    d->peak_ms = PR_MAX(d->ms, kept_ms == 0 ? 1 : (uint32_t)kept_ms);
    d->passed_ms = passed_ms;
}

static int compare_peaks(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

uint32_t pr_delay_median(uint32_t *peaks_ms, size_t n)
{
    if (n == 0)
        return 0;
    qsort(peaks_ms, n, sizeof *peaks_ms, compare_peaks);
    return peaks_ms[(n - 1) / 2];
}

bool pr_delay_judge(struct pr_delay *d, uint32_t floor_ms, uint32_t median_ms, struct pr_probation *p, pr_mono now)
{
    bool all_slow = median_ms >= floor_ms && d->peak_ms / TIMES_WORSE <= median_ms;
    d->late_ms -= all_slow ? d->late_ms : PR_MIN(d->late_ms, d->passed_ms / TOLERATED_PART);
    d->late = d->ms >= floor_ms && d->ms / TIMES_WORSE > median_ms;
    if (!d->late)
        return false;
    uint64_t lost_ms = PR_MIN((uint64_t)d->ms, d->passed_ms);
    d->late_ms += PR_MIN(lost_ms, (uint64_t)SAMPLE_MAX_MS);
    if (d->late_ms < FAILS_MS)
        return false;
    d->late_ms = FAILS_MS;
    pr_probation_fail(p, PROBATION_MS, now);
    return true;
}
