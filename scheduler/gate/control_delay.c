/* A receiver that refuses nothing may answer more slowly instead. So may one that is busy with others, or gets larger
 * mail. Short trials with fewer connections tell them apart, and find where the slowness begins.
 *
 * Each verdict comes from a running sum of the time above the usual (Page's CUSUM, Wald's sequential test). So a few
 * messages prove a tarpit, while a host whose times vary much needs many. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "scheduler/gate/control.h"

enum {
    DOUBLE = MAIL_DELAY_DOUBLE,
    SLOWER = DOUBLE * 20 / 100,      /* by a seventh */
    MUCH_SLOWER = DOUBLE * 45 / 100, /* by a third */
    OUR_OWN = DOUBLE * 60 / 100,     /* what a busy deliverer may add */
    LONGEST = 24 * DOUBLE,
    ENOUGH = 4 * DOUBLE,
    SAMPLE = 12,
    SAMPLE_MAX = 48,
    USUAL_WEIGHT = 256, /* `recent` is scaled by it, or small steps would be rounded away */
    LOWEST_SHARE = 3,
    DOUBT_MAX_MS = 30 * 1000,
    HOLD_TIMES = 6, /* a search that has taken long is repeated late */
};

static int32_t mean_of(const struct delay_sample *s) { return (int32_t)(s->sum / s->n); }

static int32_t enough(const struct control_delay *d) { return PR_MAX((int32_t)ENOUGH, 5 * d->noise / MUCH_SLOWER); }

static void add(struct control_delay *d, const struct mail_pushback *p, int32_t allowance)
{
    int32_t n = (int32_t)PR_MIN(p->timed, (uint32_t)SAMPLE_MAX);
    int32_t mean = (int32_t)PR_MIN(p->delays / p->timed, (uint32_t)LONGEST),
            jump = PR_MIN(abs(mean - d->last), 2 * DOUBLE);
    if (d->last != 0)
        d->noise += (PR_MIN(jump * jump * n / 2, 4 * DOUBLE * DOUBLE) - d->noise) / SAMPLE_MAX;
    d->last = mean;
    d->sample.n += (uint32_t)n;
    d->sample.sum += (uint32_t)(n * mean);
    d->sample.excess += n * (PR_MIN(mean - d->usual, 2 * DOUBLE) - allowance - (p->busy ? OUR_OWN : 0));
}

static void adopt(struct control_delay *d, int32_t usual)
{
    d->usual = usual;
    d->recent = usual * USUAL_WEIGHT;
    d->weight = SAMPLE;
}

void sched_delay_recall(struct control_delay *d, uint64_t usual)
{
    adopt(d, (int32_t)PR_MIN(usual, (uint64_t)LONGEST));
    d->weight = USUAL_WEIGHT;
}

/* ---- the search ---- */

static void try_with(struct control_delay *d, struct control_window *w, enum delay_stage stage, uint32_t size,
                     pr_mono now)
{
    sched_window_move(w, WINDOW_TESTING, PR_MAX(size, 1U), "replies have become slower", now);
    d->search.stage = stage;
    d->search.skip = w->size;
    d->sample = (struct delay_sample){0};
    d->last = 0;
}

static void end_search(struct control_delay *d, const struct control_window *w)
{
    d->sample = (struct delay_sample){0};
    d->quick_at = w->size;
    d->next.size = d->next.n = 0;
}

static void give_up(struct control_delay *d, struct control_window *w, uint32_t ceiling, pr_mono now)
{
    sched_window_move(w, WINDOW_HOLDING, PR_MIN(d->search.from, ceiling), "fewer connections are no quicker", now);
    end_search(d, w);
}

/* Fewer connections are quicker. From here on the window grows only when each size has been seen to be quick. */
static void blame_us(struct control_delay *d, struct control_window *w, pr_mono now)
{
    sched_window_move(w, WINDOW_HOLDING, w->size, "replies got slower with one more connection", now);
    if (w->by_delay && d->search.stage == DELAY_BACK) {
        if (w->size < w->limit.level)
            w->limit = (struct control_mark){0};
        sched_mark_failed(&w->limit, pr_mono_since(now, d->search.began) * (w->limit.tries + 1) * HOLD_TIMES, now);
        w->proven = w->candidate = w->limit.level = w->size;
        w->dip = (struct control_mark){0};
    }
    w->by_delay = true;
    end_search(d, w);
}

static void judge_lowest(struct control_delay *d, struct control_window *w, uint32_t ceiling, pr_mono now)
{
    int32_t mean = mean_of(&d->sample);
    bool quicker = mean + MUCH_SLOWER <= d->search.slow_mean, as_usual = abs(mean - d->usual) < MUCH_SLOWER;
    adopt(d, quicker ? mean : d->search.slow_mean);
    if (!quicker) {
        give_up(d, w, ceiling, now);
        return;
    }
    blame_us(d, w, now);
    if (as_usual || w->size == 1)
        return;
    d->search = (struct delay_search){.from = w->size, .slow_mean = mean, .began = now}; /* these may be too many too */
    try_with(d, w, DELAY_LOWEST, w->size / 2, now);
}

static void judge(struct control_delay *d, struct control_window *w, uint32_t ceiling, pr_mono now)
{
    if (d->sample.excess <= 0 && w->size == d->search.from) /* it has passed by itself */
        give_up(d, w, ceiling, now);
    else if (d->sample.excess <= 0)
        blame_us(d, w, now);
    else if (d->search.stage == DELAY_BACK && w->size > LOWEST_SHARE)
        try_with(d, w, DELAY_BELOW, w->size * 3 / 4, now);
    else
        try_with(d, w, DELAY_LOWEST, PR_MAX(w->size / LOWEST_SHARE, w->size > LOWEST_SHARE ? 2U : 1U), now);
}

static bool began_earlier(struct delay_search *s, const struct mail_pushback *p, uint64_t trial_ms)
{
    bool earlier = s->skip > 0 || p->delays / p->timed + MUCH_SLOWER > pr_mail_delay((uint32_t)trial_ms);
    s->skip -= PR_MIN(s->skip, p->timed);
    return earlier;
}

static void search(struct control_delay *d, struct control_window *w, const struct control_report *r, pr_mono now)
{
    struct delay_search *s = &d->search;
    if (pr_mono_since(now, s->began) >= CONTROL_CONFIRMED_MS || r->ceiling < s->from) {
        adopt(d, s->slow_mean);
        give_up(d, w, r->ceiling, now);
    } else if (r->lent > w->size) { /* surplus connections are still finishing their mail */
        w->changed = now;
    } else if (r->pushback.timed > 0 && !began_earlier(s, &r->pushback, pr_mono_since(now, w->changed))) {
        add(d, &r->pushback, MUCH_SLOWER);
        if (d->search.stage == DELAY_LOWEST && d->sample.n >= SAMPLE / 2)
            judge_lowest(d, w, r->ceiling, now);
        else if (d->search.stage != DELAY_LOWEST &&
                 (2 * abs(d->sample.excess) >= enough(d) || d->sample.n >= SAMPLE_MAX))
            judge(d, w, r->ceiling, now);
    }
}

/* ---- until then ---- */

static bool is_unproven(const struct control_delay *d, const struct control_window *w)
{
    return w->by_delay && w->size > d->quick_at;
}

static void note_usual(struct control_delay *d, const struct control_window *w, bool busy)
{
    int32_t mean = mean_of(&d->sample), n = (int32_t)d->sample.n;
    if (d->weight < SAMPLE || !busy) {
        d->recent = (d->recent * d->weight + mean * n * USUAL_WEIGHT) / (d->weight + n);
        bool may_creep = w->by_delay && d->weight >= SAMPLE_MAX; /* up with the window */
        d->usual = may_creep ? PR_MIN(d->usual, d->recent / USUAL_WEIGHT + SLOWER / 3) : d->recent / USUAL_WEIGHT;
        d->weight = PR_MIN(d->weight + n, (int32_t)USUAL_WEIGHT);
    }
    d->next.n += d->sample.n;
    if (d->next.n > d->next.size + d->next.size / 4) { /* some of them have begun under that window */
        d->quick_at = d->next.size;
        d->next.size = d->next.n = 0;
    }
    d->sample = (struct delay_sample){0};
}

static void watch(struct control_delay *d, struct control_window *w, const struct control_report *r, pr_mono now)
{
    if (d->next.size == 0 || (d->next.size != w->size && d->next.size == d->quick_at)) {
        d->next.size = w->size;
        d->next.n = 0;
    }
    add(d, &r->pushback,
        (is_unproven(d, w) ? SLOWER + DOUBLE / 2 / (int32_t)w->size : MUCH_SLOWER) + DOUBLE / (d->weight + 1));
    if (d->weight <= CONTROL_WITNESSES || d->sample.excess <= 0 || d->sample.n >= USUAL_WEIGHT) {
        note_usual(d, w, r->pushback.busy);
    } else if (d->sample.excess >= enough(d) && r->has_backlog && w->size > 1) {
        d->search = (struct delay_search){.from = w->size, .slow_mean = mean_of(&d->sample), .began = now};
        if (!w->by_delay && d->weight < SAMPLE_MAX)
            try_with(d, w, DELAY_LOWEST, PR_MIN(PR_MIN(d->quick_at, w->size) / 2, (uint32_t)LOWEST_SHARE), now);
        else
            try_with(d, w, DELAY_BACK, PR_MIN(d->quick_at, w->size), now);
    } else if (d->sample.excess >= enough(d)) {
        adopt(d, mean_of(&d->sample));
        end_search(d, w);
    }
}

bool sched_delay_step(struct control_delay *d, struct control_window *w, const struct control_report *r, pr_mono now)
{
    if (w->state == WINDOW_TESTING)
        search(d, w, r, now);
    else if (r->pushback.timed > 0)
        watch(d, w, r, now);
    bool in_doubt = 4 * d->sample.excess >= enough(d) || is_unproven(d, w);
    bool hangs = w->ok < w->size && pr_mono_since(now, w->changed) >= DOUBT_MAX_MS;
    return w->state != WINDOW_TESTING && (!in_doubt || hangs);
}
