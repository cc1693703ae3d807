/* raft_purge.h - replaces every file of a replica that may still have erased data. The state says up to which index
 * that is wanted (ERASURE_PURGE), and a local file up to which it is done. So a replica that was away, has crashed, or
 * has taken over a checkpoint finds out by itself. */
#ifndef PR_SCHEDULER_STORAGE_RAFT_RAFT_PURGE_H
#define PR_SCHEDULER_STORAGE_RAFT_RAFT_PURGE_H

#include <stdbool.h>
#include <stdint.h>

struct raft_host;

struct raft_purge {
    unsigned step, family;
    uint64_t index;      /* what this purge covers */
    uint64_t clean_from; /* later entries are in new files */
    uint64_t next_ms;
    bool rewriting, told;
    /* Of the compaction thread, while it runs. */
    int error;
    uint64_t spent_ms;
};

void pr_raft_purge_load(struct raft_host *h);
/* Before a checkpoint is adopted. */
void pr_raft_purge_forget(struct raft_host *h);
/* Once a second. */
void pr_raft_purge_watch(struct raft_host *h);
/* The most entries that a snapshot at this index should keep; at least 1. */
uint64_t pr_raft_purge_trailing(const struct raft_host *h, uint64_t index);

#endif
