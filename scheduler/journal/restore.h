/* restore.h - the journal's part of a restore: reads it from the storage, applies it to the shards of a backup, lists
 * the mail that is lost, and says what cannot be known.
 *
 * Borrows: the storage and the file. Thread: one, which may block. Errors: with a sentence in reterr. An object that is
 * missing or damaged is no error, but a gap; storage that cannot be reached is one. */
#ifndef PR_SCHEDULER_JOURNAL_RESTORE_H
#define PR_SCHEDULER_JOURNAL_RESTORE_H

#include "common/backup/storage.h"
#include "scheduler/storage/queue/fsm.h"
#include "scheduler/storage/queue/rows.h"
#include "scheduler/storage/store/stage.h"

struct journal_restore;

struct journal_source {
    struct pr_storage *storage;
    uint64_t cluster_id, began_ms; /* of the backup; the time is before its first checkpoint */
    int lost_fd;                   /* gets a line of JSON for each lost recipient */
    uint32_t n_shards;
    uint64_t undo_ms;               /* as in struct replay */
    struct wire_numbers journalled; /* by shard: not 0 if it had a head when the backup began */
};
PR_MUST_USE int sched_journal_restore_open(const struct journal_source *source, struct journal_restore **ret,
                                           struct pr_buf *reterr);
void sched_journal_restore_free(struct journal_restore *r); /* NULL is a no-op */

/* Between pr_raft_seed_adopt and pr_raft_seed_restore. db NULL: the backup lacks the shard. Shard 0 comes first,
 * because it has the erasures; also where it is not `mine`, and then it is neither listed nor reported. */
PR_MUST_USE int sched_journal_restore_shard(struct journal_restore *r, uint32_t shard, const char *db, bool mine,
                                            struct pr_buf *reterr);
/* Last, on one node: the shards that were added after the backup. They have the numbers from `first` on. */
PR_MUST_USE int sched_journal_restore_added(struct journal_restore *r, uint32_t first, struct pr_buf *reterr);
/* In place of these two, for a replica that `shard recover` starts from: applies what only the storage has. Unless it
 * is shard 0, read the erasures first. PR_ENOTFOUND: there is nothing. */
PR_MUST_USE int sched_journal_catch_up(struct journal_restore *r, uint32_t shard, struct fsm *f, struct pr_buf *reterr);
PR_MUST_USE int sched_journal_read_erasures(struct journal_restore *r, struct stage *zero, struct pr_buf *reterr);
/* False: the journal has a gap, or has deliveries of shards that were added after the backup. */
bool sched_journal_restore_is_whole(const struct journal_restore *r);
/* Appends lines for the operator. False: the journal has a gap. */
bool sched_journal_restore_report(const struct journal_restore *r, struct pr_buf *out);

/* Adds commands for the first entry of each restored shard, which suspend all delivery. */
PR_MUST_USE int sched_journal_pause(struct stage *state, uint32_t shard, bool drill, struct cmd_batch *batch);

#endif
