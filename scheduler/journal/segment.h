/* segment.h - consecutive rows of one shard's journal (journal_rows.h) as an object in the backups' storage.
 *
 *   journal/CLUSTER/SHARD-SINCE-TERM-END-TIME   hexadecimal, so that a shard's names sort in the order of replay
 *   journal/CLUSTER/SHARD-idle                  the shard's head: has no rows, and is replaced after each upload
 *
 * Content: version u8, from version 2 on its writer after a length u32, fresh u8, shards u32, since u64, start u64,
 * first u64, until u64, size u32, and then, compressed with zlib, the rows, each after a length u32. The storage
 * authenticates name and content together.
 *
 * Owns: its rows. Thread: one at a time. Errors: see each. */
#ifndef PR_SCHEDULER_JOURNAL_SEGMENT_H
#define PR_SCHEDULER_JOURNAL_SEGMENT_H

#include "scheduler/storage/queue/journal_rows.h"
#include "scheduler/storage/queue/rows.h"

#define JOURNAL_FOLDER "journal/"

struct segment {
    struct wire_writer writer; /* timeline.h; without a run, it has the form of 0.4.0 */
    bool fresh;                /* as in journal_head */
    uint64_t since_ms, start;  /* likewise */
    uint32_t n_shards;         /* the numbers of the cluster's shards were below this */
    uint64_t first;            /* the number of its first row */
    uint64_t until_ms;         /* nothing else happened before this time; 0: further rows were waiting */
    struct pr_buf rows;

    /* Only after sched_segment_take. */
    uint64_t end, term; /* the number after its last row, and the term of that row */
    uint64_t bytes;     /* as journal_head counts them */
};

/* Copies the oldest rows that wait, a few MiB at most. Leaves n_shards to the caller. PR_ENOTFOUND: the journal is off;
 * errors of the store. */
PR_MUST_USE int sched_segment_take(struct stage *s, uint64_t now_ms, struct segment *ret);
/* The command that drops them from the shard. */
struct cmd sched_segment_drop(const struct segment *s);
/* These replace the content of `out` and *ret. PR_ECORRUPT; PR_EVERSION. */
void sched_segment_encode(const struct segment *s, struct pr_buf *out);
PR_MUST_USE int sched_segment_decode(struct pr_slice in, struct segment *ret);

struct segment_name {
    uint64_t cluster_id, shard;
    bool idle; /* it has none of the following */
    uint64_t since_ms, term, end;
    uint64_t written_ms; /* wall clock; its rows are older */
};
struct segment_name sched_segment_name(const struct segment *s, uint64_t cluster_id, uint32_t shard, uint64_t now_ms);
/* Replaces the content of `out`, and returns it. */
const char *sched_segment_name_format(const struct segment_name *n, struct pr_buf *out);
/* False: it is something else. */
bool sched_segment_name_parse(const char *text, struct segment_name *ret);

#endif
