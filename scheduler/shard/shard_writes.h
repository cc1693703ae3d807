/* shard_writes.h - the shard's side of writes.h. */
#ifndef PR_SCHEDULER_SHARD_SHARD_WRITES_H
#define PR_SCHEDULER_SHARD_SHARD_WRITES_H

#include "common/wire/peer.h"
#include "scheduler/shard/shard_internal.h"

/* A write, or its answer. from: the member, 0 for this node. */
void sched_shard_writes_heard(struct shard *s, uint64_t from, struct wire_peer_msg *m);
/* ADMIN_WRITE */
void sched_shard_write(struct shard *s, struct admin_request *r);

#endif
