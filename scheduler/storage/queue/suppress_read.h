/* suppress_read.h - reads of a shard's suppression list. Shard 0 has the cluster's; scheduler/shard/README.md says what the others have.
 *
 * All functions take the stage's lock briefly, like those of queue_read.h.
 * Owns: nothing. Thread: any. Errors: PR_EIO, PR_ECORRUPT from the store. */
#ifndef PR_QUEUE_SUPPRESS_READ_H
#define PR_QUEUE_SUPPRESS_READ_H

#include "scheduler/storage/queue/suppress_row.h"
#include "scheduler/storage/store/stage.h"

PR_MUST_USE int pr_suppress_read_counts(struct stage *s, struct suppress_counts *ret);

struct suppress_source {
    struct stage *stage;
    struct stage *unless; /* entries that this list covers do not count; may be NULL */
    bool of_all;          /* there may be entries for all tenants */
    uint64_t now_ms;
};
/* Why this mail is not sent; PR_ENOTFOUND: it is. */
PR_MUST_USE int pr_suppress_find(const struct suppress_source *in, const struct mail_suppress_query *q,
                                 const struct mail_suppress_rules *rules, enum mail_cause *ret);
/* See pr_suppress_row_covers. */
PR_MUST_USE int pr_suppress_covers(struct stage *s, const struct mail_suppression *e, uint64_t now_ms, bool *ret);

/* The time of the last change of this address and tenant, be it a removal; 0: none is known. */
PR_MUST_USE int pr_suppress_latest(struct stage *s, struct pr_slice address, struct pr_slice tenant, uint64_t *ret_ms);

/* False: stop after the entries of this address and tenant. */
typedef bool (*suppress_entry_fn)(void *data, const struct mail_suppression *e);
/* Calls fn for the entries that are in force, by address and tenant, in at most max_rows rows. address: only this one; empty: all.
 * *cursor is empty at first, and again at the end. With SUPPRESS_ALL_STORED as the time, marks and ended entries come too. */
#define SUPPRESS_ALL_STORED UINT64_MAX
PR_MUST_USE int pr_suppress_scan(struct stage *s, struct pr_slice address, struct pr_buf *cursor, size_t max_rows, uint64_t now_ms,
                                 suppress_entry_fn fn, void *data);
/* The same for the row with this key, if there is one. *go_on becomes false if fn says so. */
PR_MUST_USE int pr_suppress_read_row(struct stage *s, struct pr_slice key, uint64_t now_ms, suppress_entry_fn fn, void *data, bool *go_on);

#endif
