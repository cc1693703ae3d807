/* shard_confirm.h - both ends of confirmations.h in a leader: it answers such questions, and in shard 0 it asks them
 * before it acknowledges an unsubscribe. */
#ifndef PR_SCHEDULER_SHARD_SHARD_CONFIRM_H
#define PR_SCHEDULER_SHARD_SHARD_CONFIRM_H

#include "scheduler/shard/mail/shard_acks.h"
#include "scheduler/storage/queue/rows.h"

/* The highest index of shard 0 that a leader of this shard has confirmed. */
uint64_t sched_shard_confirmed(const struct shard *s);
/* The hook of the rows that are such questions. */
bool sched_shard_confirm_write(struct shard *s, struct admin_request *r, const struct pr_row *row);
/* An unsubscribe has been applied. True: it is acknowledged later. */
bool sched_shard_confirm_awaits(struct shard *s, const struct shard_asker *asker);

/* A leader makes its followers apply that index now, instead of at the next heartbeat. */
void sched_shard_spread_commit(struct shard *s, uint64_t index);

#endif
