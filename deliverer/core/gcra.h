/* gcra.h - rate limiting by the generic cell rate algorithm: one theoretical arrival time, no timer.
 *
 * A new or changed rate starts with an empty bucket and counts from the last event, so granting a share again never
 * allows a burst, however often it is done.
 * A zeroed struct is "unlimited". */
#ifndef PR_DELIVERER_CORE_GCRA_H
#define PR_DELIVERER_CORE_GCRA_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/clock.h"

struct dlv_gcra {
    uint64_t count, per_ms; /* count 0: unlimited */
    uint64_t interval_us;   /* time between two events */
    uint64_t tolerance_us;  /* how far ahead of the rate an event may come: makes up for late timers, bounds the burst */
    uint64_t tat_us;        /* theoretical arrival time of the next event */
    uint64_t last_us;       /* time of the last event; 0: none */
    uint64_t previous_us;   /* of the one before it */
};

enum { DLV_GCRA_BURST_US = 20000 };

/* Has no effect if the rate stays the same. */
void dlv_gcra_set(struct dlv_gcra *g, uint64_t count, uint64_t per_ms, pr_mono now);
/* True if an event may happen now; counts it. */
bool dlv_gcra_take(struct dlv_gcra *g, pr_mono now);
/* The event that was just counted has not happened. */
void dlv_gcra_refund(struct dlv_gcra *g);
/* The earliest time of the next event; a time not after the present means at once. */
pr_mono dlv_gcra_next(const struct dlv_gcra *g);
/* Number of events possible within the next span_ms; UINT32_MAX without a rate. */
uint32_t dlv_gcra_within(const struct dlv_gcra *g, pr_mono now, uint64_t span_ms);

#endif
