/* undo.h - what `restore --until` keeps of the commands after its time: suppressions, erasures of people, and changes
 * to existing credentials. What followed from the deletion of a tenant is undone with it.
 *
 * Owns: nothing. Thread: one at a time. Errors: those of the decoders. */
#ifndef PR_SCHEDULER_JOURNAL_UNDO_H
#define PR_SCHEDULER_JOURNAL_UNDO_H

#include "common/base/map.h"
#include "scheduler/storage/queue/rows.h"

/* Adds that part of a recorded entry to `out`. `tenants` collects those whose deletion is undone.
 * With keeps_additions, all new and changed customers are kept too. */
PR_MUST_USE int sched_undo_filter(struct stage *state, struct pr_slice entry, bool keeps_additions,
                                  struct pr_map *tenants, struct cmd_batch *out);
/* Such an entry is always kept, and is not counted as a change. */
bool sched_journal_is_audit(struct pr_slice entry);

#endif
