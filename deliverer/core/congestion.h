/* congestion.h - keeps a flood of new connections to small destinations from slowing the mail to large, slow ones.
 *
 * All connections share our processor, resolver and network. A receiver that allows few of them takes less mail for
 * every delay that we add, and cannot make up for it later. So while such mail waits, other connections are opened at a
 * rate, which rises until that mail gets slower.
 *
 * Owns: nothing; all zero is the start. Thread: any one. */
#ifndef PR_DELIVERER_CORE_CONGESTION_H
#define PR_DELIVERER_CORE_CONGESTION_H

#include "deliverer/core/gcra.h"

struct dlv_congestion {
    struct dlv_gcra openings;
    uint32_t sum, n, best; /* pr_mail_delay: the sample, and the lowest mean of late */
    uint32_t lately;       /* messages since the last tick */
    pr_mono held_until;    /* many openings had to wait a moment ago */
};

/* A message has gone to a large, slow destination. */
void dlv_congestion_note(struct dlv_congestion *c, uint32_t delay);
/* Once a second. crowded: openings wait. */
void dlv_congestion_tick(struct dlv_congestion *c, bool crowded, pr_mono now);
/* We open connections as fast as we dare, so delays may be of our own making. */
static inline bool dlv_congestion_is_near(const struct dlv_congestion *c, pr_mono now)
{
    return now.ms < c->held_until.ms;
}

#endif
