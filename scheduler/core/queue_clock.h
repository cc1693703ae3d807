/* queue_clock.h - the time of a shard's queue: used for due times, expiry, message ids, and the window for repeated
 * tokens.
 *
 * It equals the wall clock until somebody sets that. Then mail must not expire, be tried all at once, or stand still. So:
 *   - it runs like the monotonic clock, and approaches the wall clock by a tenth of the time that passes: a step of the
 *     wall clock shortens or prolongs a wait by at most a tenth;
 *   - it never goes back, not even under a new leader, which continues from the last entry's time and the time since then;
 *   - in a cluster, "the wall clock" is the median of the members' clocks, so a single wrong one has no effect at all;
 *   - if the whole group stood still, only the wall clock shows for how long. The lowest plausible value is used. More than a day
 *     counts as a day if two clocks agree on it, and as nothing otherwise; if nothing waits for a time, any value is accepted.
 * Every QUEUE_CLOCK_BEAT_MS the leader records the time and its difference to the wall clock.
 *
 * Pure. `boot` is a monotonic clock that also counts while the machine sleeps. */
#ifndef PR_SCHEDULER_CORE_QUEUE_CLOCK_H
#define PR_SCHEDULER_CORE_QUEUE_CLOCK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/clock.h"

enum {
    QUEUE_CLOCK_BEAT_MS = 60 * 1000,
    QUEUE_CLOCK_STOOD_MAX_MS = 24 * 60 * 60 * 1000,
    QUEUE_CLOCK_AGREE_MS = 60 * 1000, /* clocks that differ by less agree */
    QUEUE_CLOCK_SHARE = 10, /* it approaches the wall clock by one part in so many */
};

struct queue_clock {
    pr_mono at;     /* when `time` was valid */
    pr_wall time;   /* queue time */
    bool running;   /* known from this node's own leadership, or from another leader's entries */
    uint32_t carry; /* passed time that was not yet used to approach the wall clock, below QUEUE_CLOCK_SHARE */
};

struct queue_clock_vote {
    pr_wall wall;
    bool confirmed; /* at least two members' clocks agree with it */
};
/* The wall clock that the queue follows. `queue` is the queue's time as far as it is known, or 0; it decides between an even number of
 * clocks. */
struct queue_clock_vote sched_queue_clock_vote(pr_wall own, const pr_wall *others, size_t n, pr_wall queue);

/* The present queue time. */
pr_wall sched_queue_clock_now(struct queue_clock *c, pr_mono boot, pr_wall real);
/* This node follows a leader. `entry` is the time in its newest entry, which was just applied. */
void sched_queue_clock_heard(struct queue_clock *c, pr_mono boot, pr_wall entry);
/* What the state machine knows when this node becomes leader. */
struct queue_clock_past {
    pr_wall last;      /* time of the last entry, 0: there was none */
    uint64_t ahead_ms; /* wall clock minus queue time, as last recorded; modulo 2^64 */
    bool empty;        /* nothing that is stored waits for a time */
    bool confirmed;    /* see struct queue_clock_vote */
};
void sched_queue_clock_lead(struct queue_clock *c, pr_mono boot, pr_wall real, const struct queue_clock_past *past);

#endif
