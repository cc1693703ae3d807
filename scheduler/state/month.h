/* month.h - calendar months in statistics.time_zone, which is the scheduler's local time if it is set.
 * Thread: any. Errors: none. */
#ifndef PR_SCHEDULER_STATE_MONTH_H
#define PR_SCHEDULER_STATE_MONTH_H

#include "common/conf/config.h"

struct month {
    uint32_t number; /* 12 * year + month - 1 */
    uint64_t from_ms, to_ms;
};

/* From 1970 on. */
struct month sched_month(const struct pr_config *c, uint32_t number);
/* Moves *m, which may be zeroed, to the month of that time, and returns its number. */
uint32_t sched_month_at(const struct pr_config *c, uint64_t wall_ms, struct month *m);

#endif
