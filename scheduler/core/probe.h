/* probe.h - mail whose last attempt reached no host does not wait for its retry time.
 *
 * While the destination is down, one such message at a time is tried early. If that probe fails, it counts as no
 * attempt, and the message keeps its retry time. When the destination answers, a flush sends all such mail. Mail that a
 * host has deferred is left alone, and the gate's limits and back-offs apply. Nothing is stored: a new leader looks at
 * the first rows of each flow.
 *
 * Private to the core. */
#ifndef PR_SCHEDULER_CORE_PROBE_H
#define PR_SCHEDULER_CORE_PROBE_H

#include "common/base/timerq.h"
#include "scheduler/core/sched.h"

/* Each has its own budget, so that the dead domains of a mailing delay neither a smarthost nor a login code. */
enum probe_rank { PROBE_ROUTED_OR_UP, PROBE_URGENT, PROBE_OTHER, PROBE_RANKS };

struct probes {
    struct pr_timerq due[PROBE_RANKS];
    pr_mono next_tick;
};

struct dest;
struct flow;
struct job;

bool sched_row_is_unreached(const struct sched *s, const struct sched_row *row);
void sched_probes_start(struct sched *s);
void sched_probes_tick(struct sched *s);
void sched_probe_dest_fini(struct sched *s, struct dest *d);
/* The flow is new, or has another destination or source. */
void sched_probe_flow_attached(struct sched *s, struct flow *f);
/* Call it while the job still has its destination. */
void sched_probe_result(struct sched *s, const struct job *j, const struct sched_result *r);

#endif
