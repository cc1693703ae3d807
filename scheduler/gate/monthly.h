/* monthly.h - grants a tenant's monthly quota to ingress lanes, which ask as they do for a rate. Pure.
 *
 * The stored total is seconds behind, so a grant counts at once. If the total still lacks it after one to two times
 * MONTHLY_SETTLE_MS, that mail was not accepted and the grant is refunded. Thread: one at a time. */
#ifndef PR_SCHEDULER_GATE_MONTHLY_H
#define PR_SCHEDULER_GATE_MONTHLY_H

#include "scheduler/gate/rate_count.h"

enum { MONTHLY_SETTLE_MS = 30000 };

struct monthly_account {
    uint64_t stored; /* the caller keeps it up to date */
    uint64_t used;
    uint64_t period, granted, granted_before;
};

/* The item's burst is the quota. */
struct tally_answer sched_monthly_take(struct monthly_account *a, pr_mono now, const struct tally_item *item);

#endif
