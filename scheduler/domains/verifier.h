/* verifier.h - keeps checking all sending domains and rotating their keys, on a thread of its own. The thread runs only
 * while this node leads shard 0 and there are domains.
 *
 * Borrows: the node's parts until sched_verifier_stop, which comes before the shards stop. Thread: the daemon's main
 * loop. */
#ifndef PR_SCHEDULER_DOMAINS_VERIFIER_H
#define PR_SCHEDULER_DOMAINS_VERIFIER_H

#include "scheduler/domains/upkeep.h"

struct verifier;

/* Call it once a second: starts, replaces or ends the verifier in *slot, and does not wait for it. */
void sched_verifier_tend(struct verifier **slot, const struct domain_node *n, struct pr_config *c, bool leads);
/* Waits for its end. NULL is a no-op. */
void sched_verifier_stop(struct verifier *v);

#endif
