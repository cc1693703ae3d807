/* Machines that are emptied, reverted to a snapshot, or cloned, amid the other faults, and an operator who repairs
 * them.
 *
 * What must hold: a stale directory never takes part in Raft, and no other one is ever fenced. One machine at a time
 * has an accident, and only once all others have stored a count beyond its snapshot: without a witness, the cluster
 * cannot tell. */
#include "accidents.h"

#include "common/sys/file.h"
#include "operator.h"
#include "scheduler/api/context.h"
#include "scheduler/member/join_internal.h"
#include "scheduler/shard/shard_internal.h"
#include "system.h"

#define SNAPSHOT ROOT "/snapshot"

enum { LOOK_MS = 100, REPAIR_S = 600 };

static bool working;

static const struct witness *witness_of(const struct proc *p)
{
    const struct node *n = p->daemon;
    return n == NULL || n->stopping || n->join == NULL ? NULL : &((struct join *)n->join)->witness;
}

static bool is_fenced(const struct proc *p)
{
    return witness_of(p) != NULL && witness_of(p)->fence != WITNESS_UNFENCED;
}

static void watch(struct world *w, const struct proc *stale)
{
    pass_ms(LOOK_MS);
    if (stale != NULL && witness_of(stale) != NULL && sched_witness_may_vote(witness_of(stale)))
        broken("%s votes with a stale directory", stale->name);
    for (const struct proc *p = w->procs; p < w->procs + w->plan.nodes; p++)
        if (p != stale && is_fenced(p))
            broken("%s is fenced without a reason", p->name);
}

static struct witness stored_in(const char *dir)
{
    struct witness stored = {0};
    struct pr_buf ignored = {0};
    (void)!sched_witness_load(format("%s/queue", dir), &stored, &ignored);
    pr_buf_fini(&ignored);
    return stored;
}

static bool all_have_seen_more(struct world *w, const struct proc *victim, uint64_t incarnation)
{
    for (const struct proc *p = w->procs; p < w->procs + w->plan.nodes; p++) {
        const struct witness other = stored_in(p->dir);
        if (p != victim && sched_witness_testify(&other, incarnation).count <= stored_in(SNAPSHOT).count)
            return false;
    }
    return true;
}

/* Every voter of every shard runs with its own disk, so that one may be lost. */
static bool is_whole(struct world *w)
{
    for (uint32_t s = 0; s < shards_end(w); s++) {
        if (shard_leader(w, s) == NODES_MAX || node_shard(w, shard_leader(w, s), s)->view.members.changing)
            return false;
        const struct raft_members *group = &node_shard(w, shard_leader(w, s), s)->view.members;
        size_t voters = 0, present = 0;
        for (const struct raft_member *m = group->items; m < group->items + group->n; m++) {
            voters += m->role == RAFT_MEMBER_VOTER;
            for (unsigned n = 0; n < w->plan.nodes; n++)
                present +=
                    node_shard(w, n, s) != NULL && node_shard(w, n, s)->o.raft_id == m->node && m->match_index > 0;
        }
        if (voters < 3 || present < group->n)
            return false;
    }
    return true;
}

static void replace(struct world *w, struct proc *victim)
{
    trace("%s loses its disk", victim->name);
    proc_kill(w, victim);
    (void)pr_file_remove_tree(victim->dir);
    proc_start(w, victim);
    for (; node_shard(w, victim->id, 0) == NULL; pass_ms(1000))
        (void)api_ask_any(w, "POST cluster", format("{'op':'replace','name':'%s'}", victim->name));
}

static void revert_or_clone(struct world *w, struct proc *victim)
{
    const uint64_t incarnation = ((const struct node *)victim->daemon)->identity.incarnation;
    struct proc *stale = chance(w, 600000) ? victim : &w->procs[PROC_CLONE];
    files_copy(victim->dir, SNAPSHOT);
    while (!all_have_seen_more(w, victim, incarnation) || !is_whole(w))
        pass_ms(1000);
    trace("%s is %s", victim->name, stale == victim ? "reverted" : "cloned");
    if (stale == victim) {
        proc_kill(w, victim);
        files_copy(SNAPSHOT, victim->dir);
        proc_start(w, victim);
    } else {
        machine_clone(w, stale, victim, SNAPSHOT);
    }
    for (uint64_t looks = between(w, 1, 50); looks > 0; looks -= is_fenced(stale))
        watch(w, stale);
    proc_kill(w, stale);
    if (stale == victim)
        replace(w, victim);
}

static void *work(void *data)
{
    struct world *w = data;
    for (; w->faults || !is_whole(w); watch(w, NULL)) {
        struct proc *victim = &w->procs[between(w, 0, w->plan.nodes - 1)];
        if (chance(w, 30000) && is_whole(w) && node_shard(w, victim->id, 0) != NULL)
            (chance(w, 750000) ? revert_or_clone : replace)(w, victim);
    }
    working = false;
    return NULL;
}

void accidents_begin(struct world *w)
{
    working = true;
    (void)thread_start(&w->procs[PROC_OPERATOR], work, w);
}

void accidents_end(struct world *w)
{
    for (uint64_t limit_us = w->us + (uint64_t)REPAIR_S * SECOND_US; working; pass_ms(LOOK_MS))
        if (w->us > limit_us)
            broken("the cluster does not get over an accident: %s",
                   api_ask(w, shard_leader(w, 0) % NODES_MAX, "GET cluster", NULL).body);
}
