/* join.h - how a node becomes a member of a cluster, and how nodes that are no members are refused.
 *
 * A node with a new directory asks every node of the list and the roster. If none of the founders belongs to a cluster,
 * the first one founds one. For that, all others must have answered with the same list; and the founder stores
 * their names and incarnations before it tells anybody. A node that finds an existing cluster waits until it is added,
 * or replaces the member with its name. Members go on asking: so the leader learns their levels, addresses and
 * zones, and a member that was removed or replaced is told so
 * and stops.
 *
 * Owns: connections to the bulk sockets of the other nodes, and their answers. Borrows: identity, context, loop.
 * Thread: its own; start, config and stop from the main thread, the rest from any. Errors: only from sched_join_start. */
#ifndef PR_SCHEDULER_MEMBER_JOIN_H
#define PR_SCHEDULER_MEMBER_JOIN_H

#include "common/base/log.h"
#include "common/net/bus/bus.h"
#include "common/daemon/daemon.h"
#include "scheduler/member/cluster_map.h"
#include "scheduler/member/identity.h"

struct join;

struct join_options {
    struct pr_bus_ctx *ctx;
    struct pr_config *config;
    const struct pr_conf_node *self; /* borrowed; NULL: the one in the configuration */
    struct pr_log *log;
    const char *dir; /* directory of the identity file; copied */
    uint32_t n_shards;
    uint32_t held_level; /* by rollback_to at the start; 0: none */
    struct identity *identity; /* changed only by join, before on_placed */
    /* All are called on the thread of join. */
    void (*on_placed)(void *data);                  /* the node has become a member, with its identity on disk; or it has got a newer record */
    void (*on_standing)(void *data);                /* sched_join_may_vote or sched_join_refused has changed */
    void (*on_failed)(void *data, const char *why); /* the process must stop */
    void *data;
};

PR_MUST_USE int sched_join_start(const struct join_options *o, struct join **ret);
void sched_join_config(struct join *j, struct pr_config *config);
/* Call it after the last call from another thread. Waits for the thread, and frees. NULL is a no-op. */
void sched_join_stop(struct join *j);

/* Makes a member of a node in the configuration; slices borrow from the node and the arena. */
struct wire_member sched_join_member(const struct pr_conf_node *n, uint64_t id, uint64_t incarnation,
                                     struct pr_arena *arena);

/* Answers a join request; *ret borrows from the arena and from ask. */
void sched_join_answer(struct join *j, const struct wire_join *ask, struct pr_arena *arena, struct wire_join_ok *ret);
/* Passes in the newest record; takes over the reference. */
void sched_join_map(struct join *j, struct cluster_map *map);
/* The ids of this node; 0: not a member yet. */
void sched_join_self(struct join *j, uint64_t *ret_id, uint64_t *ret_incarnation);
/* The newest record as a reference, or NULL. */
struct cluster_map *sched_join_known(struct join *j);

/* The feature level (common/wire/version.h) that this member last sent, 0: it was never heard. */
uint32_t sched_join_level(struct join *j, uint64_t id);

/* The positions in `c` of the members with which no frames may be exchanged, because they are too old, or may be.
 * recorded: the level of this node's data. */
struct pr_bits sched_join_refused(struct join *j, const struct wire_cluster *c, uint32_t recorded);

/* Nodes that asked to join within the last seconds. for_ms: only those that have asked without a pause for at least so
 * long. Slices live in the arena. */
enum { JOIN_PENDING_MAX = 16 };
size_t sched_join_pending(struct join *j, uint64_t for_ms, struct pr_arena *arena, struct wire_member *out, size_t max);
/* A member, perhaps this node, whose addresses, key or zone are not those in the record. False: there is none. */
bool sched_join_outdated(struct join *j, struct pr_arena *arena, struct wire_member *ret);
/* Whether all seeds that answered last were without a cluster. A node with seeds founds one only then. */
void sched_join_seeds_are_new(struct join *j, bool yes);
/* False: the others have not vouched for this node's data directory yet, or it is fenced (witness.h). */
bool sched_join_may_vote(struct join *j);
/* It hears no other node, though they may all run. */
bool sched_join_is_fenced(struct join *j);
/* It has just refused a member that is too old, which may work on with the others. */
bool sched_join_meets_old_member(const struct join *j);
/* Another member has said that the record no longer has this one. */
bool sched_join_is_gone(const struct join *j);

#endif
