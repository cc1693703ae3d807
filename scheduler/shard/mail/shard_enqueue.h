/* shard_enqueue.h - mail from ingress nodes. */
#ifndef PR_SCHEDULER_SHARD_SHARD_ENQUEUE_H
#define PR_SCHEDULER_SHARD_SHARD_ENQUEUE_H

#include "scheduler/shard/shard_internal.h"

/* large: the payload if it is the content of one message or a part; else NULL. */
void sched_shard_on_enqueue(struct shard *s, const struct peer *from, const struct wire_enqueue *m,
                            struct pr_shared *large);
void sched_shard_on_part(struct shard *s, const struct peer *from, const struct wire_part *m, struct pr_shared *large);

#endif
