/* stats_rows.h - the statistics as rows of shard 0. Their content is opaque here (scheduler/stats/README.md).
 *
 *   meta   "statistics"                       -> the head
 *   gate   "position//statistics"             -> the next event of each shard, as for the other readers of the logs
 *   ROW_STATS       'c'                       -> the catalog
 *   ROW_STATS       'j' offset u64            -> a row of the journal
 *   ROW_STATS       'k', 'm'                  -> the monthly totals (usage_rows.h)
 *   ROW_STATS       'p' ~serial u64, last key -> a page of a segment
 *
 * The oldest pages sort last, so the files that RocksDB flushes do not overlap them.
 * Thread: any. Errors: those of the store. */
#ifndef PR_QUEUE_STATS_ROWS_H
#define PR_QUEUE_STATS_ROWS_H

#include "scheduler/storage/queue/rows.h"
#include "scheduler/storage/store/stage.h"

#define POSITION_OF_STATISTICS "/statistics"
#define STATS_FAMILY pr_row_family(ROW_STATS)
#define STATS_AFTER_CELLS PR_SLICE_LIT("\xff")

struct stats_head {
    uint64_t revision; /* of the catalog */
    uint64_t journal_end;
    uint64_t missed_events;
    bool sample_data;
};
/* Both with the lock held. Without a row it is all zero. */
PR_MUST_USE int pr_stats_head_read(struct stage *s, struct stats_head *ret);
void pr_stats_head_write(struct stage *s, const struct stats_head *head);

/* These clear `out` first. */
struct pr_slice pr_stats_catalog_key(struct pr_buf *out);
void pr_stats_journal_key(uint64_t offset, struct pr_buf *out);
void pr_stats_page_key(uint64_t serial, struct pr_slice last_key, struct pr_buf *out);

/* The bytes of a CMD_STATS_EDIT. REMOVE takes a range, whose end is in the place of the value. COUNT is for
 * pr_usage_add. */
enum stats_edit { STATS_EDIT_PUT, STATS_EDIT_REMOVE, STATS_EDIT_COUNT };
void pr_stats_edit_put(enum stats_edit what, struct pr_slice key, struct pr_slice value, struct pr_buf *out);
/* False at the end, and for an edit that is malformed or reaches other rows. */
bool pr_stats_edit_next(struct pr_slice *in, enum stats_edit *ret_what, struct pr_slice *ret_key,
                        struct pr_slice *ret_value);

#endif
