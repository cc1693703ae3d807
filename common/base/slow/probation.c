#include "common/base/slow/probation.h"

enum { DOUBLINGS_MAX = 6, CLEARED_MS = 30 * 60 * 1000 };

void pr_probation_fail(struct pr_probation *p, uint64_t first_ms, pr_mono now)
{
    if (p->until.ms == 0 || pr_mono_since(now, p->until) >= CLEARED_MS)
        p->relapses = 0;
    else if (!pr_probation_lasts(p, now) && p->relapses < DOUBLINGS_MAX)
        p->relapses++;
    p->until = pr_mono_add(now, first_ms << p->relapses);
}
