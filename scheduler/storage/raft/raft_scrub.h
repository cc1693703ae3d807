/* raft_scrub.h - the part of a Raft host that looks for damage in its store (raft_scrub.c). Private to the host. */
#ifndef PR_RAFT_RAFT_SCRUB_H
#define PR_RAFT_RAFT_SCRUB_H

#include <uv.h>

#include "scheduler/storage/store/kv.h"

struct raft_host;

struct raft_scrub {
    struct kv_scrub at;
    uv_work_t work;
    uint64_t step_bytes, ended_ms;
    int64_t credit_bytes;
    uint64_t next_ms; /* start of the next pass; 0: not planned yet */
    uint64_t background_errors;
    int error;
    bool passing, reading; /* reading: a step runs in the thread pool */
    bool hurried, clears;  /* clears: the store was damaged when the pass began */
};

/* Once a second. */
void pr_raft_scrub_watch(struct raft_host *h);
/* Damage is likely, or would matter now: a fast pass begins. */
void pr_raft_scrub_hurry(struct raft_host *h);
/* The store has a new, verified content. No step may be running. */
void pr_raft_scrub_restart(struct raft_host *h);
void pr_raft_scrub_fini(struct raft_host *h);

#endif
