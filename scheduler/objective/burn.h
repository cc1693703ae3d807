/* burn.h - decides whether so much transactional mail is late that somebody must be told. The error budget is the share
 * that may be late; a burn rate of 1 uses exactly that. deploy/prometheus has the same rates. Pure. */
#ifndef PR_SCHEDULER_OBJECTIVE_BURN_H
#define PR_SCHEDULER_OBJECTIVE_BURN_H

#include <stdbool.h>

#include "common/mail/timeliness.h"

enum { BURN_WHOLE = 10000 }; /* 100% */

struct burn {
    bool waiting;            /* too much of the last day's mail is late and still waits */
    enum mail_period period; /* in which too much was late, and still is at its end; MAIL_PERIOD_NR: in none */
};
/* objective: the share that should be on time, of BURN_WHOLE. */
struct burn sched_burn_judge(const struct mail_timeliness *t, unsigned objective);

#endif
