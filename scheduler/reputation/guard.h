/* guard.h - one round of the reputation guard. It keeps nothing between rounds, so any leader can go on.
 *
 * Thread: one that may wait. Errors: those of ledger.h and evidence.h. */
#ifndef PR_SCHEDULER_REPUTATION_GUARD_H
#define PR_SCHEDULER_REPUTATION_GUARD_H

#include "scheduler/reputation/reputation.h"

struct guard_totals {
    unsigned slowed, suspended;
};

/* A guard that is off still notes what operators resume. Sets *ret after an error too. */
PR_MUST_USE int sched_guard_round(const struct reputation_node *n, const struct pr_config *config,
                                  struct guard_totals *ret);

#endif
