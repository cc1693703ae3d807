/* fsm_erase.h - ERASE (erasure_rows.h). */
#ifndef PR_SCHEDULER_STORAGE_QUEUE_APPLY_FSM_ERASE_H
#define PR_SCHEDULER_STORAGE_QUEUE_APPLY_FSM_ERASE_H

#include "scheduler/storage/queue/apply/fsm_internal.h"
#include "scheduler/storage/queue/erasure_rows.h"

PR_MUST_USE int pr_fsm_apply_erase(struct fsm *f, struct pr_slice edit);

/* fsm_erasure_orders.c. Like all edits they return PR_ENOTFOUND or PR_ECONFLICT if they do nothing. */
PR_MUST_USE int pr_fsm_erasure_key(struct fsm *f, const struct wire_edit *e);
PR_MUST_USE int pr_fsm_erasure_order(struct fsm *f, const struct wire_edit *e);
PR_MUST_USE int pr_fsm_erasure_progress(struct fsm *f, const struct wire_edit *e);

#endif
