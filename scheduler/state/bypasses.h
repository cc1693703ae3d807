/* bypasses.h - counts, for each tenant, the people who got mail without a class although they had opted out. A few are
 * password resets. Many suggest a newsletter that shows no sign of being one.
 *
 * Owns: hashes of the addresses, until the next count begins. Thread: one at a time. */
#ifndef PR_SCHEDULER_STATE_BYPASSES_H
#define PR_SCHEDULER_STATE_BYPASSES_H

#include "common/base/clock.h"
#include "common/base/map.h"

enum { BYPASSES_MANY = 20, BYPASSES_PERIOD_MS = 3600 * 1000 };

/* Zeroed at first. */
struct bypasses {
    struct pr_map tenants;
    pr_mono until;
};
void sched_bypasses_fini(struct bypasses *b);

/* True once in a period: for the person with whom the tenant reaches BYPASSES_MANY. */
bool sched_bypasses_add(struct bypasses *b, struct pr_slice tenant, struct pr_slice address, pr_mono now);

#endif
