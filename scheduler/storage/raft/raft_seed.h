/* raft_seed.h - turns a backup, or a replica whose group is lost, into the state of a new group.
 *
 * Thread: any without a running loop. Errors: with a text that names the file. */
#ifndef PR_RAFT_RAFT_SEED_H
#define PR_RAFT_RAFT_SEED_H

#include <stdint.h>

#include "common/base/buf.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/store/stage.h"

enum {
    /* Terms of the new group start this much above those of the backup. The old group may have gone on for a while, and
     * members that still follow it must recognise the new group as newer. A term has 24 bits (attempt ids). */
    RAFT_SEED_TERMS = 1 << 16,
};

struct fsm;

struct raft_seed {
    const char *db;         /* directory of the new database; created */
    const char *log;        /* directory of the new log; created */
    const char *checkpoint; /* a complete one on the same filesystem; it is consumed. NULL: db is there already */
    uint64_t node;          /* the only voter */
    uint64_t now_ms;        /* wall clock */
    /* Adds commands of the caller's to the first entry of the new group. */
    int (*amend)(void *data, struct stage *state, struct cmd_batch *batch);
    void (*catch_up)(void *data, struct fsm *f); /* in a recovery, after the log; may be NULL */
    void *data;
};
struct raft_seed_result {
    uint64_t index, term, messages;
};
/* The first step: makes the database of the checkpoint, and tells the number that its next event will have, and its record of
 * the cluster, if it has one and ret_record is not NULL. Without this step the new group is empty. */
PR_MUST_USE int pr_raft_seed_adopt(const struct raft_seed *s, uint64_t *ret_next_event, struct pr_buf *ret_record, struct pr_buf *reterr);
/* The second step. The new log starts after an installed snapshot, like that of a member that was given a checkpoint.
 * So members that join later get a checkpoint too. The old cluster's record of its members is removed. */
PR_MUST_USE int pr_raft_seed_restore(const struct raft_seed *s, struct raft_seed_result *ret, struct pr_buf *reterr);

/* Does the same in place, for a replica that is stopped or has no files yet. First it applies all entries of the log,
 * committed or not. The new group begins at that term, and far above the old log indexes, which others have stored.
 * `amend` must replace the record of the cluster. After a failure or a crash, only this function can open the replica. */
PR_MUST_USE int pr_raft_seed_recover(const struct raft_seed *s, uint64_t term, struct raft_seed_result *ret, struct pr_buf *reterr);

#endif
