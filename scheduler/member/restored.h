/* restored.h - the record of a cluster that begins with a backup. Each shard starts with one replica, on the member
 * that restores it, and the planner adds the others. What is not about members stays as the backup has it.
 *
 * Owns: nothing; the result is in the arena, and borrows from the input. Pure. Errors: none. */
#ifndef PR_SCHEDULER_MEMBER_RESTORED_H
#define PR_SCHEDULER_MEMBER_RESTORED_H

#include "common/wire/cluster.h"

struct restore_wish {
    const struct wire_cluster *old; /* only n_homes, if the backup has no record */
    uint64_t cluster_id;
    uint32_t level;
    struct wire_member *members; /* with ids from 1 on; several only if `old` has places */
    size_t n;
    const uint64_t *bytes;            /* of each shard; the members get about equal shares */
    const struct wire_admitted *keys; /* new ones, which replace those of the same node */
    size_t n_keys;
};
struct wire_cluster sched_restored_record(const struct restore_wish *w, struct pr_arena *arena);

#endif
