/* suppress_index.h - which rows of the suppression list each tenant has, and their size. Rows for all tenants are left
 * out.
 *
 *   ROW_SUPPRESSION_OWNED  tenant 0 address -> nothing
 *   ROW_SUPPRESSION_SPACE  tenant           -> bytes; without a name, those of all
 *   ROW_SUPPRESSION_CURSOR the first key that these do not cover yet
 *
 * INDEX commands build it before the index of messages (tenant_mail.h), so it is complete once that has begun.
 *
 * Thread: any, except where noted. Errors: as in suppress_read.h. */
#ifndef PR_QUEUE_SUPPRESS_INDEX_H
#define PR_QUEUE_SUPPRESS_INDEX_H

#include "scheduler/storage/queue/suppress_read.h"

enum { SUPPRESS_ROW_OVERHEAD = 64 };

/* As pr_suppress_scan, with the same cursors. Until the index is complete, fn gets the entries of others too. */
PR_MUST_USE int pr_suppress_scan_tenant(struct stage *s, struct pr_slice tenant, struct pr_buf *cursor, size_t max_rows,
                                        uint64_t now_ms, suppress_entry_fn fn, void *data);
PR_MUST_USE int pr_suppress_space(struct stage *s, struct pr_slice tenant, uint64_t *ret_bytes);
/* Reads what the next INDEX command would read. */
PR_MUST_USE int pr_suppress_index_probe(struct stage *s, size_t n_rows);

/* For the state machine, which holds the lock. A row that does not exist has 0 bytes. */
struct fsm;
PR_MUST_USE int pr_suppress_index_change(struct fsm *f, struct pr_slice key, size_t old_bytes, size_t new_bytes);
PR_MUST_USE int pr_suppress_index_build(struct fsm *f, size_t n_rows, bool *ret_complete);

#endif
