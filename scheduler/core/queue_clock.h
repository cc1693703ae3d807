/* queue_clock.h - the time of a shard's queue: used for due times, expiry, message ids, and the window for repeated
 * tokens.
 *
 * It equals the wall clock until somebody sets that. Then mail must not expire, be tried all at once, or stand still. So:
 *   - it runs like the monotonic clock, and approaches the wall clock by a tenth of the time that passes: a step of the
 *     wall clock shortens or prolongs a wait by at most a tenth;
 *   - it never goes back, not even under a new leader, which continues from the last entry's time and the time since then;
 *   - in a cluster, "the wall clock" is the median of the members' clocks, so a single wrong one has no effect at all;
 *   - if the whole group stood still, only the wall clock shows for how long. The lowest plausible value is used. More than
 *     half a year is taken for a wrong clock and counts as nothing; if nothing waits for a time, any value is accepted;
 *   - a standstill of more than a day is an outage. The clock that measured it may be wrong, so it is remembered, and does not
 *     use up the lifetime of mail and events;
 *   - a forward step of the wall clock that lasts for QUEUE_CLOCK_TRUST_MS is taken for a standstill, as of a virtual
 *     machine that was paused.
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
    QUEUE_OUTAGES = 8, /* so many are remembered */
    QUEUE_CLOCK_AGREE_MS = 60 * 1000, /* clocks that differ by less agree */
    QUEUE_CLOCK_TRUST_MS = 60 * 60 * 1000,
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

/* How far the wall clock is ahead of the queue's; 0 if they agree, or if no standstill can explain it. */
uint64_t sched_queue_clock_lag_ms(pr_wall queue, pr_wall real);
struct queue_clock_step {
    pr_mono seen; /* when the wall clock was first seen ahead */
    pr_wall real; /* what it showed then; 0: it is not ahead */
};
/* Call it regularly. True when the wall clock has been ahead for QUEUE_CLOCK_TRUST_MS, without being set again. */
bool sched_queue_clock_step_lasts(struct queue_clock_step *step, pr_mono boot, pr_wall queue, pr_wall real);

struct queue_outages {
    struct queue_outage {
        uint64_t from_ms, to_ms;
    } of[QUEUE_OUTAGES]; /* the latest is last; unused ones are 0 */
};
/* False if that is too short for an outage. */
bool sched_queue_outages_add(struct queue_outages *o, pr_wall last, pr_wall now);
/* When mail really expires. After an outage it has as much time left as before it, up to a week. */
uint64_t sched_queue_outages_expiry(const struct queue_outages *o, uint64_t received_ms, uint64_t expiry_ms);
/* The time since which the queue has run for ago_ms. */
uint64_t sched_queue_outages_ago(const struct queue_outages *o, uint64_t now_ms, uint64_t ago_ms);

#endif
