/* audit.h - records who changed what, and why. Each action is a log line `audit`, and the latest ones are kept in
 * memory for the admin API, in limited number; the log is the complete record. Thread: any (one lock). */
#ifndef PR_SCHEDULER_API_AUDIT_H
#define PR_SCHEDULER_API_AUDIT_H

#include "common/base/buf.h"
#include "common/base/log.h"

/* Tenants have their own places. When these are full, the tenant with the most entries loses its oldest. */
enum { AUDIT_MAX = 500, AUDIT_OF_TENANTS_MAX = 1000, AUDIT_TEXT_MAX = 200 };

struct audit;
struct audit *sched_audit_new(struct pr_log *log);
/* Reads the entries that the file in this folder has, and keeps it up to date. If the disk is full, entries are lost
 * with the next restart; the log has them too. */
void sched_audit_keep_in(struct audit *a, const char *dir);
void sched_audit_free(struct audit *a);
/* tenant: the caller, or empty for an operator. status: the HTTP status of the answer. */
void sched_audit_add(struct audit *a, struct pr_slice tenant, struct pr_slice who, const char *act, struct pr_slice target,
                     struct pr_slice reason, unsigned status);
/* Masks erased people in targets and reasons. */
struct match;
void sched_audit_mask(struct audit *a, struct match *m);
/* {"audit": [...]}, the latest first. */
void sched_audit_write(struct audit *a, struct pr_buf *out);

#endif
