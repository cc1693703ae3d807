/* probation.h - how long a part that has failed must work well before it is trusted again. The time doubles with each
 * relapse, six times at most. Half an hour without a relapse clears the record.
 *
 * Pure. All zero: the part has never failed. Errors: none. */
#ifndef PR_BASE_SLOW_PROBATION_H
#define PR_BASE_SLOW_PROBATION_H

#include <stdbool.h>

#include "common/base/clock.h"

struct pr_probation {
    pr_mono until;
    unsigned relapses;
};

/* A failure during the probation restarts it, and is not a relapse. first_ms: the length of a first probation. */
void pr_probation_fail(struct pr_probation *p, uint64_t first_ms, pr_mono now);
static inline bool pr_probation_lasts(const struct pr_probation *p, pr_mono now) { return now.ms < p->until.ms; }

#endif
