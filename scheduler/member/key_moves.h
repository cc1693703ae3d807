/* key_moves.h - gives the idempotency keys to the open shards (common/wire/key_owners.h), one change at a time:
 *
 *   1. The set of owners changes, and the record keeps the one before.
 *   2. When all shards of both sets have applied that, no former owner takes a new token any more.
 *   3. When the last one that they took is forgotten, the set before is dropped.
 *
 * A lost shard cannot apply anything. In step 2 it is enough that it is fenced (scheduler/state/leases.h). Nobody can
 * ask it for its tokens, so its keys are refused until step 3.
 *
 * Meanwhile a closed shard goes on taking the keys that it owns.
 *
 * Owns: nothing. Pure. Errors: none. */
#ifndef PR_SCHEDULER_MEMBER_KEY_MOVES_H
#define PR_SCHEDULER_MEMBER_KEY_MOVES_H

#include "scheduler/member/placement.h"

enum {
    KEYS_MOVE_MS = 11 * 60 * 1000, /* tokens are remembered for a minute less */
    KEYS_LOST_MS = 60 * 1000,      /* a shard without a leader loses its keys then, or after heal_after */
};

void sched_key_moves_step(struct plan *p);

#endif
