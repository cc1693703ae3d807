/* quorum.h - whether a shard may still act for its limits and idempotency keys, or others may in its place.
 *
 * A shard that seems lost may only be cut off. So both sides need a lease from the members of the cluster, which each
 * of them gives with its reports: the shard from half of them, and whoever takes its place from more than half. No
 * member gives the second while anything can be left of the first. scheduler/DESIGN.md, section 9, has the reasons.
 *
 * A lease counts from the stamp that it echoes, so clocks need only run at the same rate. What a restart must not make
 * a member forget is in quorum_memory, and is not acted on before it is saved.
 *
 * Pure, but for its lock. Thread: any. Errors: none. */
#ifndef PR_SCHEDULER_STATE_QUORUM_H
#define PR_SCHEDULER_STATE_QUORUM_H

#include "common/base/clock.h"
#include "common/wire/node_report.h"

enum {
    /* With fewer members, the loss of three would also stop the shards that have survived it. */
    QUORUM_MEMBERS_MIN = 6,
    QUORUM_LEASE_MS = 8000,
    QUORUM_LENT_MS = 93000, /* after a gate's last answer, nothing that it has lent is in use */
    QUORUM_LEADERLESS_MS = 5000,
};

struct quorum_memory {
    uint64_t keys_revision;          /* shards with an older record get no lease for their keys */
    uint64_t backed[WIRE_HOMES_MAX]; /* the member that may stand in for each home; 0: none */
};

struct quorum;
/* seed: differs for each process. */
struct quorum *sched_quorum_new(uint64_t seed);
void sched_quorum_free(struct quorum *q); /* NULL is a no-op */
/* This node belongs to a cluster. Unless it is alone in it, it lends nothing and takes no keys before the first step.
 */
void sched_quorum_start(struct quorum *q, const struct quorum_memory *saved, bool alone, pr_mono now);

/* Call this several times a second. led: the shards that have a leader, as far as this node knows; current: those of
 * them that have applied c. True: the others should hear of this node at once. */
bool sched_quorum_step(struct quorum *q, uint64_t self, const struct wire_cluster *c, const struct pr_bits *led,
                       const struct pr_bits *current, pr_mono now);
/* True: *ret must be stored, and then passed to sched_quorum_saved. */
bool sched_quorum_unsaved(struct quorum *q, struct quorum_memory *ret);
void sched_quorum_saved(struct quorum *q, const struct quorum_memory *m, pr_mono now);

struct wire_promise sched_quorum_promise(struct quorum *q, uint64_t to, pr_mono now);
void sched_quorum_hear(struct quorum *q, uint64_t from, const struct wire_promise *t, pr_mono now);

/* In these two, q may be NULL: yes. revision: of the shard's copy of the record. */
bool sched_quorum_home_may_lend(struct quorum *q, uint32_t home, pr_mono now);
bool sched_quorum_may_take_keys(struct quorum *q, uint64_t revision, pr_mono now);
/* May this node lend in place of the home? The others wait for it until a call with has_lent false gets a no. */
bool sched_quorum_may_stand_in(struct quorum *q, uint32_t home, bool has_lent, pr_mono now);

/* For how long this node has needed a lease and had none; else 0. */
uint64_t sched_quorum_lacking_ms(struct quorum *q, pr_mono now);
/* For how long the shard has had no leader, if others could take its place; else 0. */
uint64_t sched_quorum_lost_ms(struct quorum *q, uint32_t shard, pr_mono now);
/* True: the shard takes no keys until it has applied this revision of the record. */
bool sched_quorum_keys_fenced(struct quorum *q, uint32_t shard, uint64_t revision);

struct quorum_view {
    uint64_t leaderless_ms;
    bool chosen;    /* this node would stand in, as far as it knows */
    bool possible;  /* it hears enough members for that */
    bool backed;    /* it backs itself */
    bool stands_in; /* it has lent, or may */
};
struct quorum_view sched_quorum_view(struct quorum *q, uint32_t home, pr_mono now);

#endif
