/* event_index.h - the index of one replica's event log (README.md).
 *
 * Owns: its folder, and the newest segment. Borrows: the stage. Thread: one extends it, any may look. */
#ifndef PR_EVENT_INDEX_EVENT_INDEX_H
#define PR_EVENT_INDEX_EVENT_INDEX_H

#include "scheduler/storage/event_index/keys.h"
#include "scheduler/storage/event_index/segment.h"
#include "scheduler/storage/queue/event_read.h"

struct event_index;

/* Touches no file yet. */
struct event_index *pr_event_index_new(const char *shard_dir, struct stage *stage);
void pr_event_index_free(struct event_index *x);
/* Follows the log, by at most one segment. Returns 0 or an errno; a later call tries again. */
PR_MUST_USE int pr_event_index_extend(struct event_index *x, bool *ret_more);

struct index_query {
    struct index_keys keys; /* all of them */
    unsigned kinds;         /* one of them, as in event_query */
};
/* The runs of that segment that may have such events. */
struct pr_bits pr_event_index_runs(struct event_index *x, uint64_t segment, const struct index_query *q);

#endif
