/* path_metrics.h - gauges for each source at each destination, for /metrics/detailed. Thread: any. */
#ifndef PR_SCHEDULER_API_PATH_METRICS_H
#define PR_SCHEDULER_API_PATH_METRICS_H

#include "scheduler/bus/bus_server.h"

/* Writes those of the `top` (at least 1) paths with the most due mail in this node's gates. */
void sched_path_metrics(struct bus_server *bus, size_t top, struct pr_buf *out);

#endif
