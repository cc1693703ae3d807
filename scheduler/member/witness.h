/* witness.h - detects a data directory that was reverted to a snapshot, or copied. README.md has the rule. Pure.
 *
 * A scheduler counts the seconds that it runs. Each count is on its disk before the others hear of it, and they store
 * the highest that they have heard. So a run that began below that count has lost what another run acknowledged.
 *
 * Owns: nothing; zeroed or loaded (identity.h) at first. Thread: one at a time. Errors: none. */
#ifndef PR_SCHEDULER_MEMBER_WITNESS_H
#define PR_SCHEDULER_MEMBER_WITNESS_H

#include "common/base/clock.h"
#include "common/wire/cluster.h"

enum { WITNESS_SEEN_MAX = 2 * WIRE_MEMBERS_MAX, WITNESS_WAIT_MS = 1000, WITNESS_RIVAL_MS = 10000 };

/* The numbers are stored. */
enum witness_fence {
    WITNESS_UNFENCED,
    WITNESS_BEHIND, /* another run of this directory has gone further */
    WITNESS_AHEAD,  /* a reverted member has voted in our absence, so a leader would overwrite what only we have */
};

struct witness_seen {
    uint64_t incarnation, boot_id, count;
    pr_mono rival; /* when a fenced run of that directory was last heard; not stored */
};

struct witness {
    uint64_t count; /* raise it only when the new value is on the disk */
    enum witness_fence fence;
    struct witness_seen seen[WITNESS_SEEN_MAX]; /* the one heard last is first */
    size_t n;
    /* Of this run. */
    uint64_t boot_id, start;
    pr_mono began;
    bool vouched;
};

void sched_witness_begin(struct witness *w, uint64_t boot_id, pr_mono now);
struct wire_run sched_witness_run(const struct witness *w);
/* Only then may the node exchange Raft messages, and count. */
static inline bool sched_witness_may_vote(const struct witness *w)
{
    return w->vouched && w->fence == WITNESS_UNFENCED;
}
/* So many of the other nodes have answered without being fenced. */
void sched_witness_answered(struct witness *w, size_t answered, size_t others, pr_mono now);

enum witness_verdict {
    WITNESS_VALID,  /* the latest run of its directory; or of a version that does not count */
    WITNESS_UNSURE, /* it has not voted yet, or must not */
    WITNESS_CLONED, /* valid, but a copy of it runs too */
};
/* Another member has asked or answered. This may fence us. */
enum witness_verdict sched_witness_hear(struct witness *w, uint64_t incarnation, const struct wire_run *run,
                                        pr_mono now);
/* What to tell that member of itself. */
struct wire_run sched_witness_testify(const struct witness *w, uint64_t incarnation);
/* Another member's testimony about us. This may fence us. */
void sched_witness_told(struct witness *w, const struct wire_run *seen);

#endif
