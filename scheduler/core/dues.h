/* dues.h - how many rows are not due yet, by the time when they will be, to some seconds. So that it is known how many of the rows
 * on disk wait for their time, and how many could go, without reading them.
 *
 * Owns: its slots. Thread: that of the core. */
#ifndef PR_SCHEDULER_CORE_DUES_H
#define PR_SCHEDULER_CORE_DUES_H

#include "common/base/clock.h"

struct due_slot {
    uint32_t at; /* time in units of DUES_SLOT_MS */
    uint32_t n;
};
enum { DUES_SLOT_MS = 4096 };

struct dues {
    union {
        struct due_slot *slots; /* by time */
        struct due_slot only;   /* while cap is 0: most flows that wait have one row */
    };
    uint32_t n, cap;
    uint64_t sum;
};

/* by: 1 for a row that is filed, -1 for one that goes. What is due by now is in no slot. */
void sched_dues_change(struct dues *d, pr_wall now, uint64_t due_ms, int by);
/* All of `from` comes (1) or goes (-1). */
void sched_dues_merge(struct dues *d, pr_wall now, const struct dues *from, int by);
uint64_t sched_dues_later(const struct dues *d, pr_wall now);
/* The start of the last slot; 0: there is none. */
uint64_t sched_dues_last_ms(const struct dues *d);
void sched_dues_fini(struct dues *d);

#endif
