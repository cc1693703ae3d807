/* webhooks.h - sends the events of the shards that this node leads to tenants' webhooks (README.md).
 *
 * Borrows the node until the stop. Thread: new, tend and stop on the daemon's main loop; the others on any that may
 * wait. NULL has no webhooks. */
#ifndef PR_SCHEDULER_EVENTS_WEBHOOKS_WEBHOOKS_H
#define PR_SCHEDULER_EVENTS_WEBHOOKS_WEBHOOKS_H

#include "scheduler/events/event_node.h"
#include "scheduler/events/webhooks/fanout.h"

struct webhooks;

struct webhooks *sched_webhooks_new(struct event_node node);
/* Once a second, and after a reload. The thread starts when the cluster has its first webhook. */
void sched_webhooks_tend(struct webhooks *w, struct pr_config *config);
void sched_webhooks_stop(struct webhooks *w);

/* Takes out of `shards` those whose events this node does not send now, and tells about the others. */
void sched_webhooks_status(struct webhooks *w, const struct cust_object *webhook, struct pr_bits *shards,
                           struct fanout_status *ret);
/* Appends their metrics, once there has been a webhook. */
void sched_webhooks_metrics(struct webhooks *w, enum pr_metrics_format format, struct pr_buf *out);

#endif
