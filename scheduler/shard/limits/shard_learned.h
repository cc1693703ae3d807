/* shard_learned.h - stores the limits that the gate has learned as rows of the shard, for the gate of the next leader.
 */
#ifndef PR_SCHEDULER_SHARD_LEARNED_H
#define PR_SCHEDULER_SHARD_LEARNED_H

#include "scheduler/shard/thread_messages.h"

struct shard;
/* SHARD_POST_LEARNED */
void sched_shard_learned_put(struct shard *s, const struct sched_shard_post *p);
void sched_shard_learned_read(struct shard *s, struct learned_rows *rows);

#endif
