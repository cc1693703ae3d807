/* untimely.h - mail that is due by the queue's clock, but must not leave, because the queue has stood still or its
 * clock is catching up (queue_clock.h). Pure. */
#ifndef PR_SCHEDULER_CORE_UNTIMELY_H
#define PR_SCHEDULER_CORE_UNTIMELY_H

#include "common/mail/envelope.h"

enum { UNTIMELY_LATE_MS = 60 * 60 * 1000 }; /* a job that is less late than this is never stale */

struct untimely_facts {
    const struct mail_envelope *envelope;
    uint64_t received_ms, expiry_ms, due_ms, now_ms; /* by the queue's clock; the expiry as it is stored */
    uint64_t usual_lifetime_ms;
    pr_wall real;
};

/* How long scheduled mail must still wait by the wall clock. 0 also if it would expire meanwhile. */
uint64_t sched_untimely_early_ms(const struct untimely_facts *f);
/* Was its lifetime shortened on purpose, as for a login code, and is it long over? */
bool sched_untimely_is_stale(const struct untimely_facts *f);

#endif
