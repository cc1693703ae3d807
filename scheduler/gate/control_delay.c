/* A receiver that refuses nothing may answer more slowly instead. If that follows a rise of the window, the window goes
 * back. If that helps, it rises from then on only when each size has been seen to be quick.
 *
 * A verdict comes from the sum of the time above the usual (Wald's sequential test), so a few messages prove a tarpit.
 */
#include "common/base/alloc.h"
#include "scheduler/gate/control.h"

enum {
    DOUBLE = MAIL_DELAY_DOUBLE,
    SLOWER = DOUBLE * 45 / 100, /* by a third */
    ENOUGH = 4 * DOUBLE,
    ASSUMED_MS = 15 * 1000,
    DOUBT_MAX_MS = 240 * 1000,
};

static void give_up(struct control_delay *d, struct control_window *w, uint32_t ceiling, pr_mono now)
{
    if (w->state == WINDOW_TESTING)
        sched_window_move(w, WINDOW_HOLDING, PR_MIN(d->slow_at, ceiling), "fewer connections are no quicker", now);
    *d = (struct control_delay){.slow_at = d->slow_at};
}

static void on_slow(struct control_delay *d, struct control_window *w, const struct control_report *r, pr_mono now)
{
    bool testing = w->state == WINDOW_TESTING;
    if (!testing && r->has_backlog && w->size > 1 && (w->size > d->quick_at || d->is_limit)) {
        bool unsure = !d->is_limit && d->weight < CONTROL_DELAY_SAMPLE / 2 + (int32_t)w->size; /* of the usual time */
        d->slow_at = w->size;
        sched_window_move(w, WINDOW_TESTING, unsure ? 1 : PR_MIN(d->quick_at, w->size), "replies are slower", now);
    } else if (testing && w->size > (d->slow_at + 2) / 3) {
        sched_window_move(w, WINDOW_TESTING, w->size * 2 / 3, "replies are still slow", now);
    } else {
        give_up(d, w, r->ceiling, now);
    }
}

static void on_quick(struct control_delay *d, struct control_window *w, pr_mono now)
{
    int32_t mean = d->sample.sum / d->sample.n;
    if (w->state == WINDOW_TESTING) {
        sched_window_slowed(w, w->size + 1 == d->slow_at, now);
        d->is_limit = true;
        d->weight = 3 * w->size <= 2 * d->slow_at ? 0 : d->weight; /* far below the limit, the usual time shows best */
    }
    if (d->weight < CONTROL_DELAY_SAMPLE) { /* later it would creep up with the window */
        d->weight += d->sample.n;
        d->usual += (mean - d->usual) * d->sample.n / d->weight;
    }
    if (d->slow_at == 0) /* until a test has shown that the host is always so slow */
        d->usual = PR_MIN(d->usual, (int32_t)pr_mail_delay(ASSUMED_MS));
    d->quick_at = d->sample.size;
}

void sched_delay_inherit(struct control_delay *d)
{
    if (d->weight == 0)
        *d = (struct control_delay){(int32_t)pr_mail_delay(ASSUMED_MS), .weight = 1};
}

bool sched_delay_step(struct control_delay *d, struct control_window *w, const struct control_report *r, pr_mono now)
{
    const struct mail_pushback *p = &r->pushback;
    struct delay_sample *s = &d->sample;
    bool exact = d->is_limit || w->state == WINDOW_TESTING; /* only messages that began under this window count */
    if (w->state == WINDOW_TESTING && r->lent > w->size && p->timed > 0) /* it begins when the slow ones have ended */
        sched_window_move(w, WINDOW_TESTING, w->size, w->reason, now);
    if (s->size == 0 || (exact && (s->size != w->size || r->lent > w->size)))
        *s = (struct delay_sample){.size = w->size, .skip = exact ? w->size + 2 : 0};
    int32_t n = s->skip > 0 ? 0 : (int32_t)PR_MIN(p->timed, (uint32_t)CONTROL_DELAY_SAMPLE);
    int32_t mean = n == 0 ? 0 : (uint16_t)(p->delays / p->timed);
    int32_t allowed = p->busy ? DOUBLE : d->is_limit && w->size > d->quick_at ? SLOWER / 2 : SLOWER;
    s->skip -= PR_MIN(s->skip, p->timed);
    s->n += n;
    s->sum += n * mean;
    s->excess += d->weight == 0 ? 0 : n * (PR_MIN(mean - d->usual, 2 * DOUBLE) - allowed - DOUBLE / d->weight);
    bool full = s->n > (int32_t)s->size + CONTROL_DELAY_SAMPLE, hangs = pr_mono_since(now, w->changed) >= DOUBT_MAX_MS;
    if (s->excess >= ENOUGH || (full && s->excess > 0 && exact)) {
        on_slow(d, w, r, now);
        *s = (struct delay_sample){0};
    } else if (full || (s->n > (int32_t)s->size && s->excess <= (exact ? -ENOUGH / 2 : 0))) {
        on_quick(d, w, now);
        *s = (struct delay_sample){.size = w->size};
    } else if (hangs && w->state == WINDOW_TESTING) {
        give_up(d, w, r->ceiling, now);
    }
    bool in_doubt = s->excess >= ENOUGH / 4 || (d->is_limit && w->size > d->quick_at);
    return w->state != WINDOW_TESTING && (!in_doubt || hangs);
}
