/* audit.h - this node's parts of the audit log (audit/README.md). Each is logged as `audit`, and waits here and in a
 * file until shard 0 has it. Thread: any (one lock). */
#ifndef PR_SCHEDULER_API_AUDIT_H
#define PR_SCHEDULER_API_AUDIT_H

#include "common/base/arena.h"
#include "common/base/log.h"
#include "common/wire/rows.h"

/* Tenants have their own places. When these are full, the tenant with the most entries loses its oldest. */
enum { AUDIT_MAX = 500, AUDIT_OF_TENANTS_MAX = 1000, AUDIT_TEXT_MAX = 200 };
/* In place of a tenant, so that strangers cannot displace the operators' lines. */
#define AUDIT_OF_STRANGERS "(strangers)"

struct audit;
struct audit *sched_audit_new(struct pr_log *log);
/* Reads the parts that the file in this folder has, and keeps it up to date. */
void sched_audit_keep_in(struct audit *a, const char *dir);
void sched_audit_free(struct audit *a);
/* Sets at_ms, part, line and steps. Equal acts with the same `action` are one line; 0: it is a line of its own. */
void sched_audit_add(struct audit *a, uint64_t action, struct wire_audit w);
/* Only writes the event. */
void sched_audit_log(struct audit *a, const struct wire_audit *w);
/* Masks erased people, and the recipients of deleted tenants. */
struct match;
void sched_audit_mask(struct audit *a, struct match *m);

/* Copies the parts that shard 0 lacks, oldest first. */
size_t sched_audit_waiting(struct audit *a, bool to_store, struct pr_arena *arena, struct wire_audit **ret);
void sched_audit_stored(struct audit *a, const struct wire_audit *w);
/* After each attempt to store them, even if none was possible: writes what still waits to the disk. */
void sched_audit_settle(struct audit *a, const struct wire_audit *tried, size_t n);

#endif
