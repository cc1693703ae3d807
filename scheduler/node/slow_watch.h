/* slow_watch.h - a scheduler compares its own disk, and the stalls of its process, with what the others report
 * (common/base/slow/delay.h). Its reports say when it is on probation, and then it leads no shard (member/fitness.h).
 *
 * Owns: nothing; all zero is the start. Thread: the reporter's. Errors: none. */
#ifndef PR_SCHEDULER_NODE_SLOW_WATCH_H
#define PR_SCHEDULER_NODE_SLOW_WATCH_H

#include "common/base/slow/delay.h"
#include "scheduler/api/context.h"

/* A container's processor time is rationed per 100 ms. Near a multiple of that, each look would find it running. */
enum { SLOW_WATCH_MS = 225 };

struct slow_watch {
    pr_mono looked;
    struct pr_delay disk, stalls;
    struct pr_probation probation;
    enum wire_slow cause;
};

/* Call this every SLOW_WATCH_MS. Returns what to report. */
struct wire_node_delays sched_slow_watch_look(struct slow_watch *w, struct node *n, const struct wire_cluster *c,
                                              pr_mono now);

#endif
