/* A receiver that refuses nothing may answer more slowly instead. So may one that is busy with others, or gets larger
 * mail. A short check with few connections tells them apart. If we are the cause, a bisection finds where the slowness
 * begins. */
#include "common/base/alloc.h"
#include "scheduler/gate/control.h"

enum {
    FIRST_SAMPLE = 4, /* it must end before the window has grown */
    CHECK_SAMPLE = 12,
    SAMPLE = 32,
    SLOW_SAMPLES = 2,
    MUCH_SLOWER = MAIL_DELAY_DOUBLE * 58 / 100, /* half as long again */
    SLOWER = MAIL_DELAY_DOUBLE * 38 / 100,      /* by three tenths */
    CHECK_SHARE = 4,
    CHECK_MAX_MS = 60 * 1000, /* plus the time of its sample at the slow pace */
    WEIGHT = 8,
};

static bool is_wary(const struct control_delay *d, const struct control_window *w)
{
    return d->slow_at != 0 || w->by_delay;
}

static bool is_twice_as_slow(const struct control_delay *d)
{
    return d->n >= FIRST_SAMPLE && d->sum / d->n > d->usual + MAIL_DELAY_DOUBLE;
}

static uint32_t next_to_try(const struct control_delay *d)
{
    return d->slow_at > d->quick_at + 1 ? (d->quick_at + d->slow_at + 1) / 2 : d->quick_at + 1;
}

static void begin_sample(struct control_delay *d, uint32_t window, uint32_t skip)
{
    d->sum = d->n = 0;
    d->skip = skip;
    d->window = window;
}

static void begin_check(struct control_delay *d, struct control_window *w, uint32_t mean, pr_mono now)
{
    d->checking = true;
    d->slow = mean;
    d->slow_at = w->size;
    w->size = PR_MAX(PR_MIN(d->quick_at, w->size / CHECK_SHARE), w->size > CHECK_SHARE ? 2U : 1U);
    w->changed = now;
    begin_sample(d, w->size, w->size);
}

static void end_check(struct control_delay *d, struct control_window *w, uint32_t mean)
{
    d->checking = false;
    if (mean + SLOWER <= d->slow) {
        d->usual = mean;
        d->quick_at = w->proven = w->candidate = w->size;
    } else {
        d->usual = d->slow;
        d->slow_at = 0;
    }
}

static void judge_slow(struct control_delay *d, struct control_window *w, uint32_t mean, pr_mono now)
{
    if (++d->slow_samples < SLOW_SAMPLES && (d->slow_at == 0 || mean < d->usual + MUCH_SLOWER))
        return;
    d->slow_samples = 0;
    if (is_wary(d, w) && w->raised && w->size > d->quick_at + 1) {
        d->slow_at = w->size;
        w->size = next_to_try(d);
    } else if (is_wary(d, w) && w->raised) {
        d->slow_at = 0;
        w->proven = PR_MIN(w->proven, w->size - 1);
        sched_window_refused(w, w->size - 1, now);
        w->by_delay = true;
        if (w->size > 1 && w->size <= CHECK_SHARE &&
            w->limit.tries <= CONTROL_CONFIRMED) /* we began with two, so they may have been slow all along */
            begin_check(d, w, d->usual, now);
    } else {
        begin_check(d, w, mean, now);
    }
}

static void judge(struct control_delay *d, struct control_window *w, const struct control_report *r, pr_mono now)
{
    uint32_t mean = d->sum / d->n, window = d->window;
    bool wary = is_wary(d, w);
    begin_sample(d, w->size, 0);
    if (d->checking) {
        end_check(d, w, mean);
    } else if (d->usual != 0 && r->hungry && w->size > 1 &&
               mean > d->usual + (wary && w->raised ? SLOWER : MUCH_SLOWER)) {
        judge_slow(d, w, mean, now);
    } else {
        /* It must not creep up with the window. */
        if (d->usual == 0 || mean < d->usual || (!wary && w->size <= d->quick_at))
            d->usual = d->usual == 0 ? mean : (d->usual * (WEIGHT - 1) + mean) / WEIGHT;
        d->slow_samples = 0;
        d->quick_at = window;
        if (window >= d->slow_at)
            d->slow_at = 0;
    }
}

bool sched_delay_step(struct control_delay *d, struct control_window *w, const struct control_report *r, pr_mono now)
{
    if (d->checking && pr_mono_since(now, w->changed) >=
                           CHECK_MAX_MS + ((uint64_t)CHECK_SAMPLE << PR_MIN(d->slow / MAIL_DELAY_DOUBLE, 16U)))
        end_check(d, w, d->slow);
    d->untimed = r->pushback.timed > 0 ? 0 : d->untimed + r->ok;
    if (d->untimed >= CHECK_SAMPLE && !w->by_delay) { /* the lane does not trust its times */
        *d = (struct control_delay){.usual = d->usual, .quick_at = d->quick_at};
        return true;
    }
    if (d->window == 0 || (d->window != w->size && is_wary(d, w)))
        begin_sample(d, w->size, d->window);
    if (r->lent > w->size) { /* surplus connections are still finishing their mail */
        begin_sample(d, w->size, w->size);
    } else if (d->skip > 0) {
        d->skip -= PR_MIN(d->skip, r->pushback.timed);
    } else {
        d->n += r->pushback.timed;
        d->sum += r->pushback.delays;
    }
    if (d->n >= (d->usual == 0 ? FIRST_SAMPLE : d->checking || is_twice_as_slow(d) ? CHECK_SAMPLE : SAMPLE))
        judge(d, w, r, now);
    bool looks_slow = d->slow_samples > 0 || is_twice_as_slow(d);
    return !d->checking && !looks_slow && (!is_wary(d, w) || w->size < next_to_try(d));
}
