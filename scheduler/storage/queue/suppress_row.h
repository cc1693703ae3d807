/* suppress_row.h - the rows of the suppression list in the family dedup.
 *
 *   ROW_SUPPRESSION     address 0 tenant                -> all entries and removal marks of this address and tenant
 *   ROW_SUPPRESSION_END until_ms u64, address 0 tenant  -> nothing: the time at which the first of them ends
 *   meta "suppress"                                     -> struct suppress_counts
 *
 * A row has one entry for each list, cause and authority, so a bounce that ends does not take a complaint with it. Changes may come in any order and
 * more than once, and the row is the same: the latest time wins.
 *
 * Owns: nothing. Thread: any. Errors: PR_ECORRUPT. */
#ifndef PR_QUEUE_SUPPRESS_ROW_H
#define PR_QUEUE_SUPPRESS_ROW_H

#include "common/mail/suppression.h"
#include "scheduler/storage/queue/rows.h"

/* All replicas must agree on these. A further entry of a full row counts for all lists: too little mail is the smaller harm. */
enum { SUPPRESS_ROW_ENTRIES = 200, SUPPRESS_MARK_DAYS = 30 };

#define SUPPRESS_COUNTS "suppress"

struct suppress_counts {
    uint64_t rows, rows_of_all; /* the second: for all tenants */
    uint64_t first_end_ms;      /* nothing ends before this, which spares a scan of removed rows; 0: nothing ends */
    uint64_t entries[MAIL_CAUSE_NR];
};
void pr_suppress_counts_encode(const struct suppress_counts *c, struct pr_buf *out);
PR_MUST_USE int pr_suppress_counts_decode(struct pr_slice in, struct suppress_counts *ret);

/* Clears `out` first. The address may have any spelling. */
void pr_suppress_key(struct pr_slice address, struct pr_slice tenant, struct pr_buf *out);
/* Sets address and tenant. */
PR_MUST_USE int pr_suppress_key_parse(struct pr_slice key, struct mail_suppression *ret);

/* Takes the next entry from the front of a row that is not empty; sets all but address and tenant. */
PR_MUST_USE int pr_suppress_row_next(struct pr_slice *row, struct mail_suppression *ret);

struct suppress_row_facts {
    uint32_t entries[MAIL_CAUSE_NR];
    uint64_t first_end_ms; /* 0: nothing in it ends */
};
PR_MUST_USE int pr_suppress_row_facts(struct pr_slice row, struct suppress_row_facts *ret);

/* Writes the row with the change (NULL: none) and without what has ended. A removal is for all causes of its list. Empty: the row goes. */
PR_MUST_USE int pr_suppress_row_merge(struct pr_slice row, const struct mail_suppression *change, uint64_t now_ms, struct pr_buf *out);
/* Writes the row without exactly this entry or mark, and without what has ended. */
PR_MUST_USE int pr_suppress_row_drop(struct pr_slice row, const struct mail_suppression *gone, uint64_t now_ms, struct pr_buf *out);
/* *ret: the row has this entry or mark of another shard's list, or something that takes its place. */
PR_MUST_USE int pr_suppress_row_covers(struct pr_slice row, const struct mail_suppression *e, uint64_t now_ms, bool *ret);

#endif
