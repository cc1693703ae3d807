/* openings.h - a lane's turns of a destination's connection rate (scheduler/gate/gate_openings.c).
 *
 * A zeroed struct means that there is no rate. Owns: nothing. Thread: one. Errors: none. */
#ifndef PR_DELIVERER_CORE_OPENINGS_H
#define PR_DELIVERER_CORE_OPENINGS_H

#include <stdbool.h>

#include "common/base/clock.h"
#include "common/mail/smtp/openings.h"

struct dlv_openings {
    uint64_t every_us, next_us;
    uint32_t turns;
    uint32_t wanted, told; /* connections that wait without a turn; that number as the gate knows it */
};

/* asked: when the request left that this grant answers. Turns that took long to arrive may be another lane's time. */
void dlv_openings_granted(struct dlv_openings *o, const struct mail_openings *given, pr_mono asked, pr_mono now);
/* True: a connection may be opened now, and its turn is used. Otherwise `wanted` is set if no turn is left. */
bool dlv_openings_take(struct dlv_openings *o, uint32_t wanted, pr_mono now);
/* When the next turn begins; PR_MONO_NEVER if there is none ahead. */
pr_mono dlv_openings_next(const struct dlv_openings *o, pr_mono now);
bool dlv_openings_wait(const struct dlv_openings *o);

#endif
