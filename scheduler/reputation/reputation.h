/* reputation.h - delivery health, the guard and their metrics. Only the leader of shard 0 does this work, so the
 * cluster reports each problem and each series once.
 *
 * Owns: a thread, once statistics are on. Thread: the node's main thread; metrics any. Errors: none; they are problems.
 */
#ifndef PR_SCHEDULER_REPUTATION_REPUTATION_H
#define PR_SCHEDULER_REPUTATION_REPUTATION_H

#include "scheduler/shard/replicas.h"
#include "scheduler/state/silence.h"

struct reputation_node {
    struct replicas *shards;
    struct writes *writes;
    struct pr_log *log;
    struct pr_metrics *metrics; /* only to count their series */
};

struct reputation *sched_reputation_new(struct reputation_node node);
/* After sched_writes_close. NULL is a no-op, here and in the next. */
void sched_reputation_free(struct reputation *r);
/* Call it once a second, within the replicas, with the back-offs of the cluster. */
void sched_reputation_second(struct reputation *r, struct pr_config *config, const struct silences *backoffs);
void sched_reputation_metrics(struct reputation *r, bool tenants, enum pr_metrics_format format, struct pr_buf *out);

#endif
