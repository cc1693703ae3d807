/* evidence.h - sums the statistics of tenants and their campaigns for the guard.
 *
 * Thread: one that may wait. Errors: those of scheduler/stats/snapshot.h. */
#ifndef PR_SCHEDULER_REPUTATION_EVIDENCE_H
#define PR_SCHEDULER_REPUTATION_EVIDENCE_H

#include "scheduler/reputation/ledger.h"

/* All zero is empty. */
struct evidence {
    struct guard_case **cases; /* of the tenants that may have reached a threshold */
    size_t n;
    struct pr_map tenants, campaigns;
    struct pr_arena arena;
};

/* Free it after an error too. */
PR_MUST_USE int sched_evidence_gather(struct evidence *e, const struct ledger *l, const struct pr_conf_guard *g,
                                      uint64_t now_s);
void sched_evidence_fini(struct evidence *e);

#endif
