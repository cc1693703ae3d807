/* watchdog.h - finds due mail that does not move, whatever the cause.
 *
 * It knows no causes, only reasons: mail may wait for a limit, a suspension, a back-off or a slow host. When a
 * destination has had no result for a while, the lanes are asked for one (asks_why of a demand). Mail for which nobody
 * gives a reason is stuck. So is mail that a silent deliverer has. Thread and errors: as sched.h. */
#ifndef PR_SCHEDULER_CORE_WATCHDOG_H
#define PR_SCHEDULER_CORE_WATCHDOG_H

#include "scheduler/core/sched.h"

enum { SCHED_STUCK_MS = 60 * 1000 };

struct sched_stuck {
    uint64_t paths;                /* among the paths that this call has looked at */
    struct sched_dest_ref largest; /* of these; borrowed until the next event */
    uint64_t held;                 /* jobs that deliverers have had since they fell silent a minute ago */
    uint64_t round_s;              /* number of calls that look at every path once */
};
/* Call it once a second. has_reason: what the caller knows, such as an operator's suspension. */
void sched_watch(struct sched *s, struct pr_now now, sched_skip_fn has_reason, void *data, struct sched_stuck *ret);
/* A lane has answered that the mail waits for a reason. */
void sched_watch_explained(struct sched *s, struct pr_slice destination, struct pr_slice pool);

#endif
