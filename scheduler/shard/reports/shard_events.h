/* shard_events.h - the leader's part of the event log. */
#ifndef PR_SCHEDULER_SHARD_SHARD_EVENTS_H
#define PR_SCHEDULER_SHARD_SHARD_EVENTS_H

#include "scheduler/shard/mail/shard_acks.h"

/* Proposes what an ingress has heard, and answers it. */
void sched_shard_take_heard(struct shard *s, const struct shard_asker *asker, struct pr_slice items);
/* Proposes r->command, and finishes the request with it. */
void sched_shard_commit(struct shard *s, struct admin_request *r);

#endif
