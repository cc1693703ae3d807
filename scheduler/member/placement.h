/* placement.h - decides where the replicas of each shard live, and who leads them. Shard 0's leader calls it once a
 * second, and commits the record if it has changed. The aims, in this order:
 *
 *   1. `copies` replicas on live members that are not leaving     4. equal shares of replicas and of leaders
 *   2. no majority in one zone                                    5. few different partners for each member
 *   3. none on a node that is nearly full
 *
 * Owns: nothing; the plan lives in its arena and borrows the slices of the record. Pure. Errors: none. */
#ifndef PR_SCHEDULER_MEMBER_PLACEMENT_H
#define PR_SCHEDULER_MEMBER_PLACEMENT_H

#include "common/wire/node_report.h"

enum {
    PLAN_SILENT_MS = 10000, /* longer than a restart takes */
    PLAN_INCOMING_MAX = 3,  /* replicas that are built on one node at a time */
};

struct plan_node {
    uint64_t silent_ms;
    uint64_t room_bytes; /* what it can take before it is nearly full */
    bool nearly_full;
};

struct plan {
    struct wire_cluster c; /* the next record, with its revision; it has room for all members and places */
    struct pr_arena *arena;
    struct plan_node nodes[WIRE_MEMBERS_MAX];                 /* in the order of c.members */
    const struct wire_shard_report *reports[WIRE_SHARDS_MAX]; /* NULL: it has no leader */
    uint64_t heal_after_ms;                                   /* 0: silent members keep their replicas */
    uint64_t retire_after_ms; /* if it is very short, keys move sooner too; 0: not given */
    uint64_t steady_ms;       /* how long the number of members that hold replicas has been the same, at least */
    struct pr_bits lost;      /* shards without a leader that should give up their keys */
    struct pr_bits fenced;    /* shards that take no keys until they have applied c.key_owners */
    pr_wall now;
    bool founding; /* nothing exists yet, so there are no reports, and a change costs nothing */
    bool changed;  /* set by whoever edits c */
};

/* All members are alive and have room, and there are no reports. */
struct plan *sched_plan_new(const struct wire_cluster *c, struct pr_arena *arena);

/* Does it get replicas? */
static inline bool sched_plan_holds(const struct wire_member *m) { return !m->leaving && !m->standby; }
size_t sched_plan_holders(const struct wire_cluster *c);
/* True if more than a third of the members are silent: more likely the network than so many disks. */
bool sched_plan_many_silent(const struct plan *p);

/* Its replica of that shard, going or not; NULL: none. */
const struct wire_replica *sched_place_of(const struct wire_place *place, uint64_t member);

/* Gives a record without places those of today: each home on all members. */
void sched_placement_begin(struct plan *p);
/* Makes an open shard with replicas, founders and leader. number: c.n_places, or a retired one. False: too few members
 * can take it now. */
bool sched_placement_add_shard(struct plan *p, uint32_t number);
/* Ends moves that are done, and begins others. */
void sched_placement_step(struct plan *p);
/* After a step that changed nothing: the chosen leaders are spread evenly, or as evenly as they can be for now. */
bool sched_placement_is_balanced(struct plan *p);

/* Why the replicas of that member cannot move to the others; NULL: they can. */
const char *sched_placement_lacks_room(struct plan *p, uint64_t member);
/* The first shard that would have no majority without that member; WIRE_SHARDS_MAX: none. */
uint32_t sched_placement_needs(const struct plan *p, uint64_t member);

/* placement_leaders.c; part of each step. */
void sched_placement_choose_leaders(struct plan *p);

#endif
