#include "scheduler/gate/control.h"

#include "common/base/alloc.h"

enum { BLOCK_MS = 20 * 1000, HOUR_MS = 3600 * 1000 };

static void count_cuts(struct learned_limit *cut, const struct mail_pushback *p, pr_mono now)
{
    if (now.ms >= cut->until.ms)
        *cut = (struct learned_limit){0};
    if (p->cuts == 0 || (p->cut_after == cut->level && cut->tries == CONTROL_CUTS))
        return;
    uint32_t alike = p->cut_after == cut->level ? cut->tries + 1 : 1;
    *cut = (struct learned_limit){
        .level = p->cut_after, .tries = alike, .at = now, .until = pr_mono_add(now, CONTROL_CUT_KEPT_MS)};
}

/* The rate has allowed two messages since the last reply. */
static bool transactions_hang(const struct control *c, const struct control_report *r, uint64_t per_hour, pr_mono now)
{
    uint64_t since_reply_ms = PR_MIN(r->since_ok_ms, (uint64_t)((int64_t)now.ms - c->rate.deferred_at));
    return since_reply_ms > 2 * (HOUR_MS / per_hour + r->pushback.message_ms + THROTTLE_REPORT_MS);
}

/* More connections would be idle, and a host that refuses them only at MAIL would seem to accept them. */
static bool rate_leaves_window_idle(const struct control *c, const struct control_report *r, pr_mono now)
{
    uint64_t per_hour = pr_throttle_per_hour(&c->rate, (int64_t)now.ms);
    if (r->ok > 0 && r->pushback.message_ms == 0) /* the lane has timed no delivery yet */
        return false;
    return per_hour != 0 && !transactions_hang(c, r, per_hour, now) &&
           per_hour * r->pushback.message_ms * 5 / 4 < (uint64_t)c->window.size * HOUR_MS;
}

void sched_control_step(struct control *c, const struct control_report *r, pr_mono now)
{
    uint32_t had = PR_MIN(c->window.size, PR_MAX(r->lent, r->accepted + r->pushback.refused));
    count_cuts(&c->cut, &r->pushback, now);
    pr_throttle_step(&c->rate, r->ok, &r->pushback, r->waits, (int64_t)now.ms);
    c->rate.credible = c->rate.credible || r->inherited;
    if (c->rate.state == THROTTLE_PAUSED && (int64_t)now.ms - c->rate.since >= BLOCK_MS)
        sched_window_paused(&c->window, now);
    if (r->pushback.refused > 0) {
        sched_window_refused(&c->window, had - PR_MIN(had, r->pushback.refused), now);
        return;
    }
    bool may_rise = sched_delay_step(&c->delay, &c->window, r, now) && r->pushback.throttled == 0 &&
                    !rate_leaves_window_idle(c, r, now);
    sched_window_step(&c->window, r, may_rise, now);
}
