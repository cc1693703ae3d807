/* flush.h - the scheduler's `await_threads` and `flush` of struct pr_daemon_ops. Thread: the main loop. */
#ifndef PR_SCHEDULER_NODE_FLUSH_H
#define PR_SCHEDULER_NODE_FLUSH_H

#include "common/sys/wait.h"

void sched_node_await_threads(void *node, struct pr_wait *wait);
uint64_t sched_node_flush(void *node, struct pr_wait *wait);

#endif
