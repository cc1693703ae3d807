/* shard_count.h - adds, closes, reopens, seals and retires shards as the cluster grows and shrinks.
 *
 *   members that hold replicas     open shards
 *   up to `copies`                 the homes
 *   more                           two for each member, but not shard 0
 *   more, and at least five        the same, but no home
 *
 * Shard 0 stays open until at least two other open shards, and half of the added ones, have leaders.
 *
 * A number is never used again. So that numbers do not run out, shards stop retiring, and stay closed, when only
 * SHARD_COUNT_KEPT are left.
 *
 * Owns: nothing. Pure. Errors: none. */
#ifndef PR_SCHEDULER_MEMBER_SHARD_COUNT_H
#define PR_SCHEDULER_MEMBER_SHARD_COUNT_H

#include "scheduler/member/placement.h"

enum {
    SHARD_COUNT_PER_MEMBER = 2,
    SHARD_COUNT_KEPT = WIRE_MEMBERS_MAX,
    /* One member more than `copies` may be a machine that replaces another. For this long it changes little. */
    SHARD_COUNT_STEADY_MS = 15 * 60 * 1000,
};

/* The record has places. */
void sched_shard_count_step(struct plan *p);

#endif
