/* leases.h - whether a shard may still act for its limits and idempotency keys, or others may in its place.
 *
 * A shard that seems lost may only be cut off. So both sides need a lease from the members of the cluster, which each
 * of them gives with its reports: the shard from half of them, and whoever takes its place from more than half. No
 * member gives the second while anything can be left of the first. scheduler/DESIGN.md, section 9, has the reasons.
 *
 * A lease counts from the stamp that it echoes, so clocks need only run at the same rate. What a restart must not make
 * a member forget is in leases_memory, and is not acted on before it is saved.
 *
 * Pure, but for its lock. Thread: any. Errors: none. */
#ifndef PR_SCHEDULER_STATE_LEASES_H
#define PR_SCHEDULER_STATE_LEASES_H

#include "common/base/clock.h"
#include "common/wire/node_report.h"

enum {
    /* With fewer members, the loss of three would also stop the shards that have survived it. */
    LEASES_MEMBERS_MIN = 6,
    LEASES_LAST_MS = 8000,
    LEASES_LENT_MS = 93000, /* after a gate's last answer, nothing that it has lent is in use */
    LEASES_LEADERLESS_MS = 5000,
};

struct leases_memory {
    uint64_t keys_revision;          /* shards with an older record get no lease for their keys */
    uint64_t backed[WIRE_HOMES_MAX]; /* the member that may stand in for each home; 0: none */
};

/* In place of a memory that was lost: the node promises nothing until all that it may have promised has ended. */
struct leases_memory sched_leases_memory_lost(void);

struct leases;
/* seed: differs for each process. */
struct leases *sched_leases_new(uint64_t seed);
void sched_leases_free(struct leases *l); /* NULL is a no-op */
/* This node belongs to a cluster. Unless it is alone in it, it lends nothing and takes no keys before the first step.
 */
void sched_leases_start(struct leases *l, const struct leases_memory *saved, bool alone, pr_mono now);

/* Call this several times a second. led: the shards that have a leader, as far as this node knows; current: those of
 * them that have applied c. True: the others should hear of this node at once. */
bool sched_leases_step(struct leases *l, uint64_t self, const struct wire_cluster *c, const struct pr_bits *led,
                       const struct pr_bits *current, pr_mono now);
/* True: *ret must be stored, and then passed to sched_leases_saved. */
bool sched_leases_unsaved(struct leases *l, struct leases_memory *ret);
void sched_leases_saved(struct leases *l, const struct leases_memory *m, pr_mono now);

struct wire_promise sched_leases_promise(struct leases *l, uint64_t to, pr_mono now);
void sched_leases_hear(struct leases *l, uint64_t from, const struct wire_promise *t, pr_mono now);

/* In these two, l may be NULL: yes. revision: of the shard's copy of the record. */
bool sched_leases_home_may_lend(struct leases *l, uint32_t home, pr_mono now);
bool sched_leases_may_take_keys(struct leases *l, uint64_t revision, pr_mono now);
/* May this node lend in place of the home? The others wait for it until a call with has_lent false gets a no. */
bool sched_leases_may_stand_in(struct leases *l, uint32_t home, bool has_lent, pr_mono now);
/* The same for a keeper of quotas. After a yes, the others wait until its tickets are returned, or have ended. */
bool sched_leases_claim_tickets(struct leases *l, uint32_t home, pr_mono now);
void sched_leases_tickets_returned(struct leases *l, uint32_t home);
/* Most members back a stand-in, so all that the home itself has lent has ended. */
bool sched_leases_has_lapsed(struct leases *l, uint32_t home, pr_mono now);
/* The member that stands in for the home; 0: none. l may be NULL. */
uint64_t sched_leases_stand_in(struct leases *l, uint32_t home, pr_mono now);

/* For how long this node has needed a lease and had none; else 0. */
uint64_t sched_leases_lacking_ms(struct leases *l, pr_mono now);
/* For how long the shard has had no leader, if others could take its place; else 0. */
uint64_t sched_leases_lost_ms(struct leases *l, uint32_t shard, pr_mono now);
/* True: the shard takes no keys until it has applied this revision of the record. */
bool sched_leases_keys_fenced(struct leases *l, uint32_t shard, uint64_t revision);

struct leases_view {
    uint64_t leaderless_ms;
    bool chosen;    /* this node would stand in, as far as it knows */
    bool possible;  /* the cluster allows that, and it hears enough members */
    bool backed;    /* it backs itself */
    bool stands_in; /* it has lent, or may */
};
struct leases_view sched_leases_view(struct leases *l, uint32_t home, pr_mono now);

#endif
