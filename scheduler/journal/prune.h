/* prune.h - finds the journal that no backup needs.
 *
 * Thread: that of the storage. Errors: those of the storage. */
#ifndef PR_SCHEDULER_JOURNAL_PRUNE_H
#define PR_SCHEDULER_JOURNAL_PRUNE_H

#include "common/backup/storage.h"

/* Of all clusters. oldest_ms: when the oldest backup that is kept began. *ret is all zero before, and needs fini. */
PR_MUST_USE int sched_journal_list_expired(struct pr_storage *s, uint64_t oldest_ms, struct storage_names *ret,
                                           struct pr_buf *reterr);

#endif
