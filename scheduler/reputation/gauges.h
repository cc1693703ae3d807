/* gauges.h - a survey as series for Prometheus. All zero is empty. Thread: one at a time. */
#ifndef PR_SCHEDULER_REPUTATION_GAUGES_H
#define PR_SCHEDULER_REPUTATION_GAUGES_H

#include "scheduler/reputation/guard.h"
#include "scheduler/reputation/survey.h"

struct gauges {
    struct pr_metrics *open, *of_tenants;
};

/* With less room than it could use, it shows fewer names, and sums more as "(other)". */
struct gauges sched_gauges_of(const struct survey *s, const struct pr_conf_health *c, const struct guard_totals *guard,
                              size_t room);
void sched_gauges_render(const struct gauges *g, bool tenants, enum pr_metrics_format format, struct pr_buf *out);
void sched_gauges_fini(struct gauges *g);

#endif
