/* join_internal.h - what join.c, which asks, shares with join_answer.c and join_witness.c. */
#ifndef PR_SCHEDULER_MEMBER_JOIN_INTERNAL_H
#define PR_SCHEDULER_MEMBER_JOIN_INTERNAL_H

#include <pthread.h>

#include "scheduler/member/join.h"
#include "scheduler/member/join_others.h"
#include "scheduler/member/witness.h"

struct pending {
    struct pr_arena arena;
    struct wire_member m; /* in arena */
    pr_mono since, asked; /* since: start of an uninterrupted series of requests; asked: time of the last one */
};

struct join {
    struct join_options o;
    struct pr_config *config;
    char *dir;
    uint64_t list_hash;
    struct others others;
    struct pr_worker *worker;
    uv_timer_t timer;
    bool stopping, failed;
    atomic_bool seeds_are_new, is_gone, levels_changed;
    _Atomic uint64_t old_member_until_ms; /* monotonic */
    pr_mono next_count, ask_all_until;
    unsigned round;
    bool may_vote; /* as on_standing was last told */
    enum witness_fence stored_fence;
    pr_mono told; /* when the reason for waiting was last logged */
    pr_mono gone; /* when this node first heard that it was removed from the cluster */
    uint64_t
        revision; /* of the newest record seen; older ones are ignored, because a node that lags behind knows less */

    pthread_mutex_t lock; /* guards config, list_hash, identity, map, pending, levels, witness */
    struct witness witness;
    struct cluster_map *map;
    struct pending pending[JOIN_PENDING_MAX];
    struct {
        uint64_t id;
        uint32_t level;
    } levels[WIRE_MEMBERS_MAX]; /* of members that have sent a join request to this node */
};

static inline const struct pr_conf_node *self_node(const struct join *j)
{
    return j->o.self != NULL ? j->o.self : &j->config->cluster.nodes[j->config->cluster.self];
}

static inline struct pr_slice text(const char *s) { return s == NULL ? pr_slice(NULL, 0) : pr_slice_str(s); }

void sched_join_report_old(struct join *j, struct pr_slice name);
/* Takes the lock. */
uint32_t sched_join_own_level(struct join *j);
struct wire_member sched_join_self_member(struct join *j, uint64_t id, struct pr_arena *arena);

/* join_witness.c */
PR_MUST_USE int sched_join_witness_load(struct join *j);
/* Lock held. Adds our testimony. False: what that run says of its addresses must not count. */
bool sched_join_witness_ask(struct join *j, const struct wire_join *a, struct wire_join_ok *ret);
/* False: this node is fenced. */
bool sched_join_witness_answer(struct join *j, struct other *o, const struct wire_join_ok *r);
void sched_join_witness_decide(struct join *j);
void sched_join_witness_count(struct join *j, pr_mono now);

#endif
