#include "scheduler/core/queue_clock.h"

#include <string.h>

#include "common/base/alloc.h"

#define DAY_MS UINT64_C(86400000)
static const uint64_t outage_min_ms = DAY_MS, outage_max_ms = 183 * DAY_MS, left_max_ms = 7 * DAY_MS;

static bool agree(pr_wall a, pr_wall b) { return (a.ms > b.ms ? a.ms - b.ms : b.ms - a.ms) < QUEUE_CLOCK_AGREE_MS; }

/* The clock with exactly `rank` clocks below it, counting equal ones in any order. */
static pr_wall ranked(pr_wall own, const pr_wall *others, size_t n, size_t rank)
{
    for (size_t i = 0; i < n; i++) {
        size_t below = own.ms < others[i].ms, equal = own.ms == others[i].ms;
        for (size_t k = 0; k < n; k++) {
            below += others[k].ms < others[i].ms;
            equal += others[k].ms == others[i].ms;
        }
        if (below <= rank && rank < below + equal)
            return others[i];
    }
    return own;
}

struct queue_clock_vote sched_queue_clock_vote(pr_wall own, const pr_wall *others, size_t n, pr_wall queue)
{
    pr_wall low = ranked(own, others, n, n / 2), high = ranked(own, others, n, (n + 1) / 2);
    pr_wall median = queue.ms < low.ms ? low : queue.ms > high.ms ? high : queue;
    size_t agreeing = agree(own, median);
    for (size_t i = 0; i < n; i++)
        agreeing += agree(others[i], median);
    return (struct queue_clock_vote){agree(own, median) ? own : median, agreeing >= 2};
}

pr_wall sched_queue_clock_now(struct queue_clock *c, pr_mono boot, pr_wall real)
{
    if (!c->running)
        return real;
    uint64_t passed = pr_mono_since(boot, c->at);
    if (passed == 0)
        return c->time;
    uint64_t time = c->time.ms + passed, step = (passed + c->carry) / QUEUE_CLOCK_SHARE;
    uint64_t off = real.ms > time ? real.ms - time : time - real.ms;
    c->carry = (uint32_t)((passed + c->carry) % QUEUE_CLOCK_SHARE);
    if (step > off)
        step = off;
    /* Time never goes back. With the carried-over part, a step may be one more than the time that has passed. */
    if (real.ms < time)
        time -= step < passed ? step : passed;
    else
        time += step;
    c->at = boot;
    c->time.ms = time;
    return c->time;
}

void sched_queue_clock_heard(struct queue_clock *c, pr_mono boot, pr_wall entry)
{
    *c = (struct queue_clock){.at = boot, .time = entry, .running = true};
}

/* Returns the time after the whole group stood still. The wall clock may now be right or wrong, and so may the last
 * leader's have been. So there are two estimates: the wall clock itself, and the wall clock corrected by the difference
 * that was last recorded. The lower one is used, so that nothing expires too early, but time does not go back. */
static uint64_t after_standstill(const struct queue_clock_past *past, uint64_t real)
{
    uint64_t last = past->last.ms, as_before = real - past->ahead_ms, time = UINT64_MAX;
    if (as_before >= last)
        time = as_before;
    if (real >= last && real < time)
        time = real;
    return time - last <= outage_max_ms ? time : last;
}

void sched_queue_clock_lead(struct queue_clock *c, pr_mono boot, pr_wall real, const struct queue_clock_past *past)
{
    uint64_t last = past->last.ms, time = sched_queue_clock_now(c, boot, real).ms;
    if (!c->running && !past->empty)
        time = after_standstill(past, real.ms);
    /* A follower is behind by the age of the entry that it has heard last. Each takeover would prolong all waits by that. */
    if (past->confirmed && real.ms > time && agree(real, (pr_wall){time}))
        time = real.ms;
    *c = (struct queue_clock){.at = boot, .time = {time < last ? last : time}, .running = true};
}

uint64_t sched_queue_clock_lag_ms(pr_wall queue, pr_wall real)
{
    return real.ms < queue.ms || agree(queue, real) || real.ms - queue.ms > outage_max_ms ? 0 : real.ms - queue.ms;
}

bool sched_queue_clock_step_lasts(struct queue_clock_step *step, pr_mono boot, pr_wall queue, pr_wall real)
{
    if (sched_queue_clock_lag_ms(queue, real) == 0) {
        *step = (struct queue_clock_step){0};
        return false;
    }
    if (step->real.ms == 0 || !agree(real, pr_wall_add(step->real, pr_mono_since(boot, step->seen))))
        *step = (struct queue_clock_step){boot, real};
    return pr_mono_since(boot, step->seen) >= QUEUE_CLOCK_TRUST_MS;
}

bool sched_queue_outages_add(struct queue_outages *o, pr_wall last, pr_wall now)
{
    if (last.ms == 0 || now.ms <= last.ms + outage_min_ms)
        return false;
    memmove(o->of, o->of + 1, sizeof o->of - sizeof *o->of);
    o->of[QUEUE_OUTAGES - 1] = (struct queue_outage){last.ms, now.ms};
    return true;
}

uint64_t sched_queue_outages_expiry(const struct queue_outages *o, uint64_t received_ms, uint64_t expiry_ms)
{
    for (const struct queue_outage *x = o->of; x < o->of + QUEUE_OUTAGES; x++) {
        if (received_ms >= x->to_ms || expiry_ms <= x->from_ms)
            continue;
        uint64_t left_ms = PR_MIN(expiry_ms - x->from_ms, left_max_ms);
        expiry_ms = PR_MAX(expiry_ms, x->to_ms + left_ms);
    }
    return expiry_ms;
}

uint64_t sched_queue_outages_ago(const struct queue_outages *o, uint64_t now_ms, uint64_t ago_ms)
{
    uint64_t time = now_ms - PR_MIN(now_ms, ago_ms);
    for (size_t i = QUEUE_OUTAGES; i-- > 0 && time < o->of[i].to_ms;)
        time -= PR_MIN(time, o->of[i].to_ms - o->of[i].from_ms);
    return time;
}
