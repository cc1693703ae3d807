/* witness.h - whether a shard may still act for its limits and idempotency keys, or others may in its place.
 *
 * A shard that seems lost may only be cut off. So both sides need a lease from the members of the cluster, which each
 * of them gives with its reports: the shard from half of them, and whoever takes its place from more than half. No
 * member gives the second while anything can be left of the first. scheduler/DESIGN.md, section 9, has the reasons.
 *
 * A lease counts from the stamp that it echoes, so clocks need only run at the same rate. What a restart must not make
 * a member forget is in witness_memory, and is not acted on before it is saved.
 *
 * Pure, but for its lock. Thread: any. Errors: none. */
#ifndef PR_SCHEDULER_STATE_WITNESS_H
#define PR_SCHEDULER_STATE_WITNESS_H

#include "common/base/clock.h"
#include "common/wire/node_report.h"

enum {
    /* With fewer members, the loss of three would also stop the shards that have survived it. */
    WITNESS_MEMBERS_MIN = 6,
    WITNESS_LEASE_MS = 8000,
    WITNESS_LENT_MS = 93000, /* after a gate's last answer, nothing that it has lent is in use */
    WITNESS_LEADERLESS_MS = 5000,
};

struct witness_memory {
    uint64_t keys_revision;          /* shards with an older record get no lease for their keys */
    uint64_t backed[WIRE_HOMES_MAX]; /* the member that may stand in for each home; 0: none */
};

struct witness;
/* seed: differs for each process. */
struct witness *sched_witness_new(uint64_t seed);
void sched_witness_free(struct witness *w); /* NULL is a no-op */
/* This node belongs to a cluster. Unless it is alone in it, it lends nothing and takes no keys before the first step.
 */
void sched_witness_start(struct witness *w, const struct witness_memory *saved, bool alone, pr_mono now);

/* Call this several times a second. led: the shards that have a leader, as far as this node knows; current: those of
 * them that have applied c. True: the others should hear of this node at once. */
bool sched_witness_step(struct witness *w, uint64_t self, const struct wire_cluster *c, const struct pr_bits *led,
                        const struct pr_bits *current, pr_mono now);
/* True: *ret must be stored, and then passed to sched_witness_saved. */
bool sched_witness_unsaved(struct witness *w, struct witness_memory *ret);
void sched_witness_saved(struct witness *w, const struct witness_memory *m, pr_mono now);

struct wire_testimony sched_witness_testify(struct witness *w, uint64_t to, pr_mono now);
void sched_witness_hear(struct witness *w, uint64_t from, const struct wire_testimony *t, pr_mono now);

/* In these two, w may be NULL: yes. revision: of the shard's copy of the record. */
bool sched_witness_home_may_lend(struct witness *w, uint32_t home, pr_mono now);
bool sched_witness_may_take_keys(struct witness *w, uint64_t revision, pr_mono now);
/* May this node lend in place of the home? The others wait for it until a call with has_lent false gets a no. */
bool sched_witness_may_stand_in(struct witness *w, uint32_t home, bool has_lent, pr_mono now);

/* For how long the shard has had no leader, if others could take its place; else 0. */
uint64_t sched_witness_lost_ms(struct witness *w, uint32_t shard, pr_mono now);
/* True: the shard takes no keys until it has applied this revision of the record. */
bool sched_witness_keys_fenced(struct witness *w, uint32_t shard, uint64_t revision);

struct witness_view {
    uint64_t leaderless_ms;
    bool chosen;    /* this node would stand in, as far as it knows */
    bool possible;  /* it hears enough members for that */
    bool backed;    /* it backs itself */
    bool stands_in; /* it has lent, or may */
};
struct witness_view sched_witness_view(struct witness *w, uint32_t home, pr_mono now);

#endif
