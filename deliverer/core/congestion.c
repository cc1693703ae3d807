#include "deliverer/core/congestion.h"

#include "common/base/alloc.h"
#include "common/mail/smtp/pushback.h"

enum {
    SECOND_MS = 1000,
    HELD_MS = 3000,
    WORTH_MESSAGES = 4, /* in a second */
    FIRST_RATE = 32,
    LEAST_RATE = 16,
    RISE_SHARE = 8,
    SAMPLE = 48,
    SLOWER = MAIL_DELAY_DOUBLE / 4, /* by a fifth */
    DRIFT = 2,                      /* for each sample: receivers also get slower by themselves */
};

void dlv_congestion_note(struct dlv_congestion *c, uint32_t delay)
{
    c->sum += delay;
    c->n++;
    c->lately++;
}

static bool is_slower(struct dlv_congestion *c)
{
    if (c->n < SAMPLE)
        return false;
    uint32_t mean = c->sum / c->n;
    c->sum = c->n = 0;
    c->best = c->best == 0 ? mean : PR_MIN(c->best + DRIFT, mean);
    return mean > c->best + SLOWER;
}

void dlv_congestion_tick(struct dlv_congestion *c, bool crowded, pr_mono now)
{
    uint64_t rate = c->openings.count;
    if (c->lately < WORTH_MESSAGES) {
        *c = (struct dlv_congestion){0};
        return;
    }
    bool slower = is_slower(c);
    c->lately = 0;
    if (crowded)
        c->held_until = pr_mono_add(now, HELD_MS);
    if (rate == 0)
        rate = FIRST_RATE;
    else if (crowded)
        rate = slower ? PR_MAX(rate / 3 * 2, (uint64_t)LEAST_RATE) : rate + rate / RISE_SHARE;
    dlv_gcra_set(&c->openings, rate, SECOND_MS, now);
}
