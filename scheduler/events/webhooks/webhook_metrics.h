/* webhook_metrics.h - sums over all webhooks of tenants: their names would be too many labels. Thread: any. */
#ifndef PR_SCHEDULER_EVENTS_WEBHOOKS_WEBHOOK_METRICS_H
#define PR_SCHEDULER_EVENTS_WEBHOOKS_WEBHOOK_METRICS_H

#include "common/base/metrics.h"
#include "scheduler/events/webhooks/fanout.h"

void sched_webhook_metrics_write(const struct fanout_counts *c, const struct fanout_gauges *g,
                                 enum pr_metrics_format format, struct pr_buf *out);

#endif
