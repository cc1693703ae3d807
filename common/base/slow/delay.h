/* delay.h - when a part is much slower than its peers. Its delay is the age of its oldest unfinished work.
 *
 * The part is late while that is above a floor, and five times the median of all parts' recent peaks. So a part is
 * never late if it is alone, or if most are as slow. It fails when it has been late for three seconds, not counting a
 * twentieth of the time.
 *
 * Pure. All zero is the start. Errors: none. */
#ifndef PR_BASE_SLOW_DELAY_H
#define PR_BASE_SLOW_DELAY_H

#include <stddef.h>

#include "common/base/slow/probation.h"

struct pr_delay {
    uint32_t ms;
    uint32_t peak_ms; /* halves in five seconds; at least 1 after a sample */
    uint64_t passed_ms, late_ms;
    bool late;
};

/* Call this several times a second. passed_ms: since the last sample. */
void pr_delay_sample(struct pr_delay *d, uint64_t ms, uint64_t passed_ms);
/* Sorts the peaks, which include that of the judged part. */
uint32_t pr_delay_median(uint32_t *peaks_ms, size_t n);
/* Call this once after each sample. True: the part has failed, and is on probation. */
bool pr_delay_judge(struct pr_delay *d, uint32_t floor_ms, uint32_t median_ms, struct pr_probation *p, pr_mono now);

#endif
