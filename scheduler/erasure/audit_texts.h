/* audit_texts.h - masks addresses in a part of the audit log. Its texts must be writable.
 *
 * Owns: nothing. Thread: any. Both return true if they have masked something. */
#ifndef PR_SCHEDULER_ERASURE_AUDIT_TEXTS_H
#define PR_SCHEDULER_ERASURE_AUDIT_TEXTS_H

#include "scheduler/erasure/match.h"

/* Those of erased people, and all if it concerns a deleted tenant. ahead_ms: of the wall clock, against the orders'. */
bool sched_erase_audit(struct match *m, const struct wire_audit *w, int64_t ahead_ms);
bool sched_erase_audit_addresses(const struct wire_audit *w);

#endif
