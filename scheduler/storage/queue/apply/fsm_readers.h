/* fsm_readers.h - keeps the rows of campaigns/reader_rows.h.
 *
 * Errors: the first one of the store is kept in f->readers_error, and fails the entry. */
#ifndef PR_QUEUE_FSM_READERS_H
#define PR_QUEUE_FSM_READERS_H

#include "scheduler/storage/queue/apply/fsm_internal.h"

/* Finds the copy that the reader of this message already has. PR_ENOTFOUND. */
PR_MUST_USE int pr_fsm_reader_find(struct fsm *f, const struct cmd_enqueue *e, struct dedup_entry *ret);
/* Returns the key of the reader's row, in the entry's arena. */
struct pr_slice pr_fsm_reader_store(struct fsm *f, const struct cmd_enqueue *e);
/* Call this when a pending recipient is deleted, returned or expires. If it is the reader, the token is freed. */
void pr_fsm_withdrawn(struct fsm *f, const struct fsm_msg *m, uint16_t group, uint32_t index);
/* Call this when any message leaves the queue. */
void pr_fsm_readers_gone(struct fsm *f, const struct fsm_msg *m);
void pr_fsm_readers_forget_tenant(struct fsm *f, struct pr_slice tenant);
void pr_fsm_apply_readers(struct fsm *f, const struct cmd_readers *c);

#endif
