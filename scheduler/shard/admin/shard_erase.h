/* shard_erase.h - the leader's part of an erasure (scheduler/erasure/README.md). */
#ifndef PR_SCHEDULER_SHARD_ADMIN_SHARD_ERASE_H
#define PR_SCHEDULER_SHARD_ADMIN_SHARD_ERASE_H

#include "scheduler/shard/shard_internal.h"

/* Commits an ERASE or DICTIONARY of another thread, and finishes the request. */
void sched_shard_erase_write(struct shard *s, struct admin_request *r);
/* Does this dictionary name somebody who was erased while an ingress may still have it? */
bool sched_shard_erase_refuses(struct shard *s, struct pr_slice id, struct pr_slice content);

#endif
