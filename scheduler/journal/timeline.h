/* timeline.h - whether a shard's state continues what the storage has.
 *
 * A *run* is one leadership of a shard. ROW_RUNS has the latest, each with the journal row at which it began. Each
 * stored object names its run, so it is part of a state's history if the state knows that run, and got as far in it.
 * A higher ROW_EPOCH overrules that: a claim or a recovery has made this state the one that counts.
 *
 * Owns: nothing. Thread: any. No I/O. */
#ifndef PR_SCHEDULER_JOURNAL_TIMELINE_H
#define PR_SCHEDULER_JOURNAL_TIMELINE_H

#include "common/conf/config_backup.h"
#include "scheduler/journal/segment.h"

/* Stored: never reorder. */
enum standing { STANDING_GOOD, STANDING_REPLACED, STANDING_BEHIND, STANDING_DOUBLED, STANDING_NR };

struct timeline {
    struct wire_writer self;
    struct wire_runs runs;
    struct journal_head journal;
};
/* False: the shard has had no run. */
bool sched_timeline_read(struct stage *s, struct pr_arena *arena, struct timeline *ret);
enum standing sched_timeline_judge(const struct timeline *t, const struct segment *head);
/* The rest of a sentence that begins with the storage. */
const char *sched_standing_text(uint64_t standing);

/* ROW_FENCE of shard 0. False: the cluster has never owned that storage, and *ret is a new row. */
bool sched_fence_read(struct stage *zero, uint64_t cluster_id, const struct pr_conf_backup *c, struct pr_row *ret);

#endif
