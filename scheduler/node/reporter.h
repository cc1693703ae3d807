/* reporter.h - tells the other nodes and the own directory how this node and the shards that it leads are. It has a
 * thread, because a reload or the start of a replica may take seconds, and silence has consequences.
 *
 * Thread: the main one. Errors: only from sched_reporter_start. */
#ifndef PR_SCHEDULER_NODE_REPORTER_H
#define PR_SCHEDULER_NODE_REPORTER_H

#include "scheduler/api/context.h"

PR_MUST_USE int sched_reporter_start(struct node *n, struct reporter **ret);
void sched_reporter_stop(struct reporter *r); /* NULL is a no-op */
/* The report of another node. Any thread. */
void sched_reporter_hear(struct node *n, const struct pr_peer_frame *frame);

#endif
