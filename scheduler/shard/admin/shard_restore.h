/* shard_restore.h - queues mail from a backup, which another thread or node writes (writes.h). */
#ifndef PR_SCHEDULER_SHARD_ADMIN_SHARD_RESTORE_H
#define PR_SCHEDULER_SHARD_ADMIN_SHARD_RESTORE_H

#include "scheduler/shard/shard_internal.h"

/* The request has a PART or an ENQUEUE, and fails with PR_ETOOBIG if the queue is full. *body_id is kept per writer. */
void sched_shard_restore_mail(struct shard *s, struct admin_request *r, uint64_t *body_id);

#endif
