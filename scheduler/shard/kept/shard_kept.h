/* shard_kept.h - decides which mail is kept when it has left the queue, and drops it when its time or the room ends. */
#ifndef PR_SCHEDULER_SHARD_KEPT_SHARD_KEPT_H
#define PR_SCHEDULER_SHARD_KEPT_SHARD_KEPT_H

#include "scheduler/shard/admin/admin_request.h"

/* For cmd_enqueue.keep_s. */
uint32_t sched_shard_keep_s(struct shard *s, const struct cmd_enqueue *e);
/* Any thread. What this shard's kept mail may take. */
void sched_shard_kept_set_room(struct shard *s, uint64_t bytes);
/* ADMIN_RESEND. PR_EAGAIN: the shard takes no mail now. PR_ECONFLICT: `refusal` says why. */
void sched_shard_resend(struct shard *s, struct admin_request *r);

#endif
