/* cluster_map.h - the record of the cluster's members (wire_cluster) as an immutable object that threads share, freed
 * with its last reference; and pure functions that decide what follows from it.
 *
 * Thread: any; references are counted atomically. */
#ifndef PR_SCHEDULER_MEMBER_CLUSTER_MAP_H
#define PR_SCHEDULER_MEMBER_CLUSTER_MAP_H

#include <stdatomic.h>

#include "scheduler/storage/raft/raft_host.h"
#include "common/wire/cluster.h"

enum { CLUSTER_VOTERS_MAX = 5 };

struct cluster_map {
    atomic_int refs;
    struct pr_arena arena;
    struct wire_cluster c; /* in arena */
};

/* Makes a copy of c. */
struct cluster_map *sched_cluster_map_new(const struct wire_cluster *c);
PR_MUST_USE int sched_cluster_map_decode(struct pr_slice record, struct cluster_map **ret);
struct cluster_map *sched_cluster_map_ref(struct cluster_map *m);
void sched_cluster_map_unref(struct cluster_map *m); /* NULL is a no-op */

/* Both return NULL if there is no such member. */
const struct wire_member *sched_cluster_by_id(const struct wire_cluster *c, uint64_t id);
const struct wire_member *sched_cluster_by_name(const struct wire_cluster *c, struct pr_slice name);
/* The member that should lead the shard: the one in its place. Without places, and for shard 0, the preferred one, or
 * else one of the voters that are not drained, chosen in order of id by the shard's number. 0: there is none. */
uint64_t sched_cluster_leader_for(const struct wire_cluster *c, uint32_t shard);
/* The Raft id of the replica that the member has of that shard, also if it is going; 0: none. */
uint64_t sched_cluster_replica_of(const struct wire_cluster *c, uint32_t shard, uint64_t member);
/* What the shard's group should become, as a record without places whose members are its replicas, for
 * sched_cluster_next_step and sched_cluster_successor. It borrows from c and the arena. */
struct wire_cluster sched_cluster_goal(const struct wire_cluster *c, uint32_t shard, struct pr_arena *arena);

/* Changes that an operator can ask for. */
enum cluster_edit_op {
    CLUSTER_ADD, /* a node that asks to join becomes a learner; with `vote` it becomes a voter when it has caught up */
    CLUSTER_PROMOTE,
    CLUSTER_DEMOTE,
    CLUSTER_REMOVE,  /* loses its vote; sched_cluster_forget removes it from the record later */
    CLUSTER_REPLACE, /* a member whose directory is lost is replaced by the node with the same name that asks to join */
    CLUSTER_DRAIN,
    CLUSTER_UNDRAIN,
    CLUSTER_PREFER,    /* sets the member that should lead a shard; empty name: chosen by rule */
    CLUSTER_REBALANCE, /* the leaders of all shards are chosen by rule */
    CLUSTER_EDIT_NR,
};
extern const char *const sched_cluster_edit_names[CLUSTER_EDIT_NR];
struct access_edit;
struct cluster_edit {
    const struct access_edit *access; /* not NULL: this is the edit (access.h), and `op` is unset */
    struct wire_recovery recovery;    /* likewise if its member is not 0 (recovery.h) */
    enum cluster_edit_op op;
    struct pr_slice name;
    uint32_t shard;             /* PREFER */
    bool vote;                  /* ADD */
    bool unled;                 /* REPLACE: a group has no leader and may need the member */
    struct wire_member joining; /* ADD, REPLACE: what the node said about itself; incarnation 0: no such node asks to join */
};
/* Returns the record after the edit, or a static text with the reason for a refusal. An edit that would not leave a
 * majority of reachable voters is always refused. *ret is allocated in the arena and borrows from c and e. Errors:
 * PR_ENOTFOUND, PR_EEXIST, PR_ETOOBIG, PR_EUNAVAIL (no majority), PR_ECONFLICT. */
PR_MUST_USE int sched_cluster_edit_apply(const struct wire_cluster *c, const struct cluster_edit *e,
                                         const struct raft_members *group, struct pr_arena *arena,
                                         struct wire_cluster *ret, const char **ret_refusal);

/* The next step that brings a group closer to the record; its leader takes one step at a time. Members are added before
 * others are removed, so that the time in which another loss would matter is as short as possible. But a new member
 * gets its vote only after the dead one has lost its own. A working voter keeps its vote until the new ones have
 * theirs: otherwise two changes in a row could leave the mail on a single disk. A leader that is to go, goes last. */
enum cluster_step_type {
    CLUSTER_STEP_NONE,
    CLUSTER_STEP_CHANGE,   /* op, id */
    CLUSTER_STEP_TRANSFER, /* hand leadership over, because this node is to be removed or demoted */
};
struct cluster_step {
    enum cluster_step_type type;
    enum raft_change_op op;
    uint64_t id;
};
struct cluster_step sched_cluster_next_step(const struct wire_cluster *c, const struct raft_members *group);

/* The member to which this leader should hand the shard over, if it can take over at once; otherwise 0. unfit: for each
 * member of the group, whether it should not lead. last_index: of the leader's log. */
uint64_t sched_cluster_successor(const struct wire_cluster *c, uint32_t shard, const struct raft_members *group,
                                 const bool *unfit, uint64_t last_index);

/* True if the group counts this member's vote, or may still do so because its last change may not be committed yet. */
bool sched_cluster_counts_on(const struct raft_members *group, uint64_t id);
/* Drops removed members whose vote no group counts any more (as `counts` says) from the record. False: there are none.
 * ret borrows from c, and its members are in `members` (WIRE_MEMBERS_MAX). */
bool sched_cluster_forget(const struct wire_cluster *c, bool (*counts)(void *data, uint64_t id), void *data,
                          struct wire_member *members, struct wire_cluster *ret);

#endif
