/* prune.h - deletes the journal that no backup needs.
 *
 * Thread: that of the storage. Errors: those of the storage. */
#ifndef PR_SCHEDULER_JOURNAL_PRUNE_H
#define PR_SCHEDULER_JOURNAL_PRUNE_H

#include "common/backup/storage.h"

/* Of all clusters. oldest_ms: when the oldest backup that is kept began. */
PR_MUST_USE int sched_journal_prune(struct pr_storage *s, uint64_t oldest_ms, struct pr_buf *reterr);

#endif
