/* usage_rows.h - tenants' monthly totals, as rows of shard 0.
 *
 *   ROW_STATS 'k' shard u8                         -> RowUsageMark
 *   ROW_STATS 'm' month u32                        -> nothing: some of the month's mail may be uncounted
 *   ROW_STATS 'm' month u32, tenant 0, created u64 -> RowUsage; created is 0 unless the tenant is stored
 *
 * Thread: any; reads take the stage's lock briefly. Errors: PR_ECORRUPT, those of the store. */
#ifndef PR_SCHEDULER_STORAGE_QUEUE_USAGE_ROWS_H
#define PR_SCHEDULER_STORAGE_QUEUE_USAGE_ROWS_H

#include "scheduler/storage/queue/stats_rows.h"

enum { USAGE_MONTHS_KEPT = 24 }; /* before the present one */

struct usage_row {
    struct pr_slice tenant;
    pr_wall created;
    struct wire_usage totals;
};

/* These clear `out` first. The key ends after the tenant, which may be empty. */
struct pr_slice pr_usage_key(uint32_t month, struct pr_slice tenant, struct pr_buf *out);
struct pr_slice pr_usage_mark_key(uint32_t shard, struct pr_buf *out);

/* With the lock held: adds a RowUsage to the row of whoever has the name in that key now. */
PR_MUST_USE int pr_usage_add(struct stage *s, struct pr_slice key, struct pr_slice value);

/* Both give zeros for a missing row. The first fills in row->totals. */
PR_MUST_USE int pr_usage_read(struct stage *s, uint32_t month, struct usage_row *row);
PR_MUST_USE int pr_usage_read_mark(struct stage *s, uint32_t shard, struct wire_usage_mark *ret);
/* Also true after an error. */
bool pr_usage_has_gap(struct stage *s, uint32_t month);
/* In order, from that name on. Calls back with the lock held; false ends the scan. */
typedef bool (*usage_row_fn)(void *data, const struct usage_row *row);
PR_MUST_USE int pr_usage_each(struct stage *s, uint32_t month, struct pr_slice from, usage_row_fn fn, void *data);

#endif
