/* recovery.h - a shard that has lost its majority for good starts again as a new group, with one voter. The order is an
 * entry in the cluster's record; README.md has the steps. This file decides whether it may be given, and to whom.
 *
 * Owns: nothing. Pure. Errors: refusals, with a static text. */
#ifndef PR_SCHEDULER_MEMBER_RECOVERY_H
#define PR_SCHEDULER_MEMBER_RECOVERY_H

#include "scheduler/member/directory.h"

enum { RECOVERY_SILENT_MS = 10000 /* longer than a restart takes */ };

/* What is left of a shard, as far as one node knows. Members are given by their ids. */
struct remains {
    uint32_t shard;
    bool led;
    bool settled; /* it has had no leader for RECOVERY_SILENT_MS, while this node listened */
    size_t voters, answering;
    uint64_t silent[WIRE_REPLICAS_MAX]; /* the other voters */
    size_t n_silent;
    uint64_t survivors[WIRE_MEMBERS_MAX]; /* have a replica that can be used */
    size_t n_survivors;
    uint64_t best;     /* of these, the one with the most recent log; 0: none */
    bool current;      /* one of them was up to date in the last report of a leader */
    bool counted;      /* `messages` is known */
    uint64_t messages; /* in the best replica, or else in that report */
    uint64_t term;     /* the highest that is known */
    uint64_t starting; /* the member that is carrying out an earlier order; 0: none */
};
void sched_recovery_survey(struct directory *d, const struct wire_cluster *c, uint32_t shard, pr_mono now,
                           struct remains *ret);
static inline bool sched_recovery_is_down(const struct remains *r)
{
    return !r->led && r->settled && r->starting == 0 && r->answering <= r->voters / 2;
}

struct recovery_wish {
    bool abandon, reset_quotas;
    uint64_t self; /* begins an abandoned shard, if no better member is found */
    pr_wall now;
};
/* NULL, and *ret is the order; its generation is still that of the shard's last recovery. Or why it is refused. */
const char *sched_recovery_order(struct directory *d, const struct wire_cluster *c, const struct remains *r,
                                 const struct recovery_wish *w, pr_mono now, struct wire_recovery *ret);
/* Enters the order into a record whose revision is about to rise by one, and whose members may be changed.
 * PR_ECONFLICT: the record has changed too much meanwhile. */
PR_MUST_USE int sched_recovery_enter(const struct wire_recovery *order, struct wire_cluster *c, struct pr_arena *arena,
                                     const char **ret_refusal);
/* The record with an order for shard 0, which nobody can commit. Its revision is far above any that the old group may
 * have reached, so all nodes prefer it. It borrows from c and the arena. */
PR_MUST_USE int sched_recovery_of_zero(const struct wire_recovery *order, const struct wire_cluster *c,
                                       const struct remains *r, struct pr_arena *arena, struct wire_cluster *ret,
                                       const char **ret_refusal);

/* Once half of the members run again, leases are needed again. True: the record has changed. */
bool sched_recovery_end_minority(struct directory *d, struct wire_cluster *c, pr_mono now, struct pr_arena *arena);

/* The order, if it names that member and its replica is not the new one yet; otherwise NULL. held: a Raft id, or 0. */
const struct wire_recovery *sched_recovery_due(const struct wire_cluster *c, uint32_t shard, uint64_t member,
                                               uint64_t held);

#endif
