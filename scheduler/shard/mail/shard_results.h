/* shard_results.h - what deliverers say about their jobs. */
#ifndef PR_SCHEDULER_SHARD_SHARD_RESULTS_H
#define PR_SCHEDULER_SHARD_SHARD_RESULTS_H

#include "scheduler/shard/shard_internal.h"

void sched_shard_on_results(struct shard *s, const struct peer *from, const struct wire_results *m);
void sched_shard_on_return(struct shard *s, const struct peer *from, const struct wire_return *m);
void sched_shard_on_inventory(struct shard *s, const struct peer *from, const struct wire_inventory *m);
/* Proposes the leader's own RESULT for a job that it has withdrawn from the core instead of sending it. */
void sched_shard_propose_withheld(struct shard *s, const struct sched_issue *issue, const struct cmd *result);

#endif
