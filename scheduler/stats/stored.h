/* stored.h - reads the catalog, the journal and the segments from a replica of shard 0.
 *
 * Takes the stage's lock briefly, and calls back without it. Thread: any. Errors: PR_EIO, PR_ECORRUPT. */
#ifndef PR_SCHEDULER_STATS_STORED_H
#define PR_SCHEDULER_STATS_STORED_H

#include "scheduler/stats/core/catalog.h"
#include "scheduler/stats/core/cells.h"
#include "scheduler/storage/queue/stats_rows.h"

enum { STATS_WAITING_VALID_S = 600 }; /* a shard that has retired cannot remove its ROW_WAITING */

enum { STATS_PAGE_BYTES = 8192 };

/* Both of one instant. Free the catalog after an error too. */
PR_MUST_USE int sched_stats_read_catalog(struct stage *zero, struct stats_head *ret_head, struct stats_catalog *ret);
/* Reads the rows that begin from *offset on and before `end`, and moves *offset. PR_EAGAIN: they have been merged. */
PR_MUST_USE int sched_stats_read_journal(struct stage *zero, uint64_t *offset, uint64_t end, stats_cell_fn fn,
                                         void *data);
/* The cells whose keys have this prefix. */
PR_MUST_USE int sched_stats_read_segment(struct stage *zero, uint64_t serial, struct pr_slice prefix, stats_cell_fn fn,
                                         void *data);

bool sched_stats_key_has_tenant(struct pr_slice key, struct pr_slice tenant);
PR_MUST_USE int sched_stats_segment_has_tenant(struct stage *zero, uint64_t serial, struct pr_slice tenant, bool *ret);
/* True if a count of waiting mail from until_s or earlier is still valid, and names the tenant. */
bool sched_stats_shows_waiting(struct stage *zero, struct pr_slice tenant, uint64_t until_s, uint64_t now_s);

#endif
