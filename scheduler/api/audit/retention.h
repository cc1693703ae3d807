/* retention.h - the stored parts of the audit log, and which of them are too many.
 *
 * Owns: nothing; results are in the arena. Thread: any. Errors: those of the store. */
#ifndef PR_SCHEDULER_API_AUDIT_RETENTION_H
#define PR_SCHEDULER_API_AUDIT_RETENTION_H

#include "scheduler/storage/queue/rows.h"

/* For the operators, and as many again for all tenants together. */
enum { AUDIT_STORED_MAX = 5000 };

struct audit_rows {
    struct pr_row *of; /* oldest first; the caller frees it */
    size_t n, cap;
};
PR_MUST_USE int sched_audit_read(struct stage *zero, struct pr_arena *arena, struct audit_rows *ret);
/* The deletions that are due. Lines go whole, the oldest first. Of the tenants, those with the most lose theirs. */
size_t sched_audit_excess(const struct audit_rows *all, struct pr_arena *arena, struct pr_row **ret);

#endif
