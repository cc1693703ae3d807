/* pause.h - the pause of a queue that may be out of date: it was restored, reverted or cloned, or has replaced another.
 *
 * It is a suspension of all delivery, with an author that says why. Until an operator ends it, nothing else acts on the
 * outside world either: webhooks, event consumers and the upkeep of sending domains ask here.
 *
 * Owns: nothing. Thread: any, between enter and leave of the replicas. */
#ifndef PR_SCHEDULER_SHARD_STALE_PAUSE_H
#define PR_SCHEDULER_SHARD_STALE_PAUSE_H

#include "scheduler/shard/replicas.h"
#include "scheduler/state/suspension.h"

enum stale_cause { STALE_NONE, STALE_RESTORED, STALE_DRILL, STALE_BY_STORAGE, STALE_BY_STAMP, STALE_CAUSE_NR };

struct suspension sched_stale_suspension(enum stale_cause cause, const char *reason);
/* Commits it in the first n_shards; the others copy it from shard 0. Errors as in writes.h. */
PR_MUST_USE int sched_stale_pause(struct writes *writes, uint32_t n_shards, enum stale_cause cause, const char *reason,
                                  uint64_t timeout_ms);

enum stale_cause sched_stale_cause_in(struct stage *stage);
/* Ask after you have found that a shard leads: before that, it may not have applied its pause. */
enum stale_cause sched_stale_cause(const struct replicas *shards);
/* Also true until the node has compared its queue with the backups' storage. */
bool sched_stale_is_paused(const struct replicas *shards, const struct pr_config *c);

#endif
