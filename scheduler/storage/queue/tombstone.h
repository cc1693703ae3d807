/* tombstone.h - what shard 0 stores about deleted tenants (scheduler/removal/README.md).
 *
 *   ROW_TOMBSTONE  name       -> its data is being removed, and nothing can be created under the name
 *   ROW_STEP_DONE  name/shard -> step_ms of the last step that this shard has done
 *   ROW_FORMER     name       -> the tombstone as of REMOVAL_EVENTS, for ever; or one with data_left, whose
 *                                step_ms is the deletion or, at REMOVAL_RECORDS, when the next holder came
 *   ROW_FORMER_ALL            -> the names that 0.3.0 has deleted have their rows
 *
 * Thread: any. */
#ifndef PR_QUEUE_TOMBSTONE_H
#define PR_QUEUE_TOMBSTONE_H

#include "scheduler/storage/queue/rows.h"

enum { REMOVAL_SETTLE_MS = 3000 }; /* by then no ingress accepts a deleted credential */

/* Stored: never reorder. */
enum removal_mail { REMOVAL_DELETE, REMOVAL_BOUNCE, REMOVAL_DELIVER, REMOVAL_MAIL_NR };
enum removal_step { REMOVAL_MAIL, REMOVAL_BOUNCES, REMOVAL_EVENTS, REMOVAL_DATA, REMOVAL_RECORDS, REMOVAL_STEP_NR };
extern const char *const pr_removal_mail_names[REMOVAL_MAIL_NR], *const pr_removal_step_names[REMOVAL_STEP_NR];

/* kind: ROW_TOMBSTONE or ROW_FORMER. False: there is none, and *ret is zeroed. ret may be NULL. */
bool pr_tombstone_read(struct stage *zero, enum pr_row_kind kind, struct pr_slice name, struct wire_tombstone *ret);
/* Whether the last deleted tenant of this name shared the operator's suppression list. */
bool pr_tombstone_was_own(struct stage *zero, struct pr_slice tenant);

#endif
