#include "scheduler/gate/control.h"

#include "common/base/alloc.h"

enum {
    CUT_KEPT_MS = 6 * 3600 * 1000, /* nothing shows that a host would now take more over a connection */
};

static void count_cuts(struct control_mark *cut, const struct mail_pushback *p, pr_mono now)
{
    if (pr_mono_since(now, cut->at) >= CUT_KEPT_MS)
        *cut = (struct control_mark){0};
    if (p->cuts == 0 || (p->cut_after == cut->level && cut->tries == CONTROL_CUTS_ALIKE))
        return;
    uint8_t alike = p->cut_after == cut->level ? cut->tries + 1 : 1;
    *cut = (struct control_mark){.level = p->cut_after, .tries = alike, .at = now};
}

void sched_control_step(struct control *c, const struct control_report *r, pr_mono now)
{
    uint32_t had = PR_MIN(c->window.size, PR_MAX(r->lent, r->accepted + r->pushback.refused));
    count_cuts(&c->cut, &r->pushback, now);
    sched_rate_step(&c->rate, r, now);
    if (r->pushback.refused > 0) {
        sched_window_refused(&c->window, had - PR_MIN(had, r->pushback.refused), now);
        return;
    }
    bool may_rise = sched_delay_step(&c->delay, &c->window, r, now) && r->pushback.throttled == 0;
    struct control_report within = *r;
    bool futile = c->rate.per_hour != 0 && c->window.limit.tries > CONTROL_CONFIRMED; /* it would deliver no more */
    if (futile || r->others_probe)
        within.ceiling = PR_MIN(r->ceiling, c->window.limit.level);
    sched_window_step(&c->window, &within, may_rise, now);
}

void sched_control_doubt(struct control *c)
{
    c->rate = (struct control_rate){0};
    c->cut = (struct control_mark){0};
    c->window.limit.until = (pr_mono){0};
    c->window.limit.owed = 0;
}

struct control_limits sched_control_limits(const struct control *c)
{
    return (struct control_limits){c->window.dip.level != 0 ? c->window.dip.level : c->window.limit.level,
                                   c->cut.tries == CONTROL_CUTS_ALIKE ? c->cut.level : 0, c->rate.limit.level};
}
