/* in_force.h - waits until the leaders of all shards act on a committed change of suspensions, overrides or silences.
 *
 * Thread: an HTTP worker. Errors: none; shards that do not confirm the change still find it by themselves. */
#ifndef PR_SCHEDULER_API_IN_FORCE_H
#define PR_SCHEDULER_API_IN_FORCE_H

#include "scheduler/api/context.h"
#include "scheduler/shard/writes.h"
#include "scheduler/state/published.h"

/* home: the shard with the changed row. False: a shard has no leader, or has not answered within CONFIRM_MS.
 * zero_index: of a change in shard 0 that needs no publishing; otherwise 0. */
bool sched_api_await_in_force(struct node *n, uint32_t home, enum published_kind kind, uint64_t zero_index);
/* As sched_write_wait, but after election_ms it ends with PR_ENOTLEADER as soon as the shard has no leader. */
int sched_api_wait_while_led(struct node *n, uint32_t shard, struct write *w, uint64_t election_ms,
                             uint64_t *ret_index);

#endif
