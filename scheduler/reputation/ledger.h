/* ledger.h - what the guard has done, as shard 0 stores it.
 *
 * The guard acts by a suspension of its own, which only operators end. Beside it, the row "guard/NAME" says
 * which suspension has had its event, or when it was found to have ended. NAME is as pr_mail_flow_campaign makes it.
 *
 * Thread: one that may wait. Errors: those of the store and of scheduler/shard/writes.h. */
#ifndef PR_SCHEDULER_REPUTATION_LEDGER_H
#define PR_SCHEDULER_REPUTATION_LEDGER_H

#include "scheduler/reputation/core/verdict.h"
#include "scheduler/shard/writes.h"
#include "scheduler/state/suspension.h"

struct ledger_entry {
    struct pr_slice name;
    uint64_t told_ms, resumed_s; /* the row; told_ms is the beginning of the suspension. 0: none */
    enum guard_action in_force;
    bool spares_transactional;
    uint64_t since_ms; /* of the suspension in force */
    struct pr_slice reason;
};

/* Set the first three members, and the rest to zero. */
struct ledger {
    struct shard *zero;
    struct writes *writes;
    struct pr_log *log;
    struct pr_map entries; /* by name */
    unsigned made[GUARD_SUSPEND + 1];
    struct pr_arena arena;
};

/* Reads the entries anew, and commits the events and rows that are missing. */
PR_MUST_USE int sched_ledger_update(struct ledger *l);
/* Commits the suspension, unless an operator has changed it since the update. PR_ETOOBIG: there are too many. */
PR_MUST_USE int sched_ledger_enforce(struct ledger *l, const struct pr_conf_guard *g, struct pr_slice name,
                                     const struct guard_verdict *v);
void sched_ledger_fini(struct ledger *l);

#endif
