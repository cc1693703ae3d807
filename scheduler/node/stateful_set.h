/* stateful_set.h - asks the Kubernetes API how many pods our StatefulSet is to have (cluster.stateful_set).
 *
 * Owns: nothing. Thread: any that may block, for a few seconds. */
#ifndef PR_SCHEDULER_NODE_STATEFUL_SET_H
#define PR_SCHEDULER_NODE_STATEFUL_SET_H

#include "common/conf/config.h"
#include "common/net/client/libcurl.h"

/* PR_EDENIED: the StatefulSet is gone, or our right to read it. PR_EUNAVAIL: it may work another time. */
PR_MUST_USE int sched_stateful_set_pods(const struct pr_libcurl *lib, const struct pr_config *c, uint32_t *ret,
                                        struct pr_buf *reterr);

#endif
