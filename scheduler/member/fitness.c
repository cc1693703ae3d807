#include "scheduler/member/fitness.h"

#include "common/base/alloc.h"

enum { HEARD_MS = 2000 };

static bool is_at_hand(const struct wire_cluster *goal, const struct raft_member *m)
{
    const struct wire_member *listed = sched_cluster_by_id(goal, m->node);
    return m->role == RAFT_MEMBER_VOTER && (m->is_self || m->contact_ms <= HEARD_MS) && listed != NULL &&
           listed->voter && !listed->drained;
}

static void exclude_slow(const struct wire_cluster *goal, const struct raft_members *group, const bool *slow,
                         bool *unfit)
{
    size_t voters = 0, quick = 0;
    bool other_can = false;
    for (size_t i = 0; i < group->n; i++) {
        const struct raft_member *m = &group->items[i];
        voters += m->role == RAFT_MEMBER_VOTER;
        quick += m->role == RAFT_MEMBER_VOTER && !slow[i] && m->contact_ms <= HEARD_MS;
        other_can = other_can || (is_at_hand(goal, m) && !unfit[i] && (m->is_self || !slow[i]));
    }
    for (size_t i = 0; i < group->n; i++)
        if (slow[i] && (group->items[i].is_self ? quick > voters / 2 : other_can))
            unfit[i] = true;
}

bool sched_fitness_judge(const struct wire_cluster *goal, const struct raft_members *group,
                         const struct wire_peer_clock *states, const bool *slow, bool goes, bool *ret_unfit)
{
    size_t self = 0;
    bool room = false;
    uint32_t best = 0;
    for (size_t i = 0; i < group->n; i++) {
        self = group->items[i].is_self ? i : self;
        room = room || (is_at_hand(goal, &group->items[i]) && !states[i].disk_full);
    }
    for (size_t i = 0; i < group->n; i++)
        ret_unfit[i] = states[i].lacks_rows || (states[i].disk_full && room) || (i == self && goes);
    exclude_slow(goal, group, slow, ret_unfit);
    for (size_t i = 0; i < group->n; i++) {
        if (i != self && !ret_unfit[i] && is_at_hand(goal, &group->items[i]))
            best = PR_MAX(best, states[i].lanes);
    }
    if (group->n == 0)
        return goes;
    uint32_t needed = states[self].lanes;
    if (ret_unfit[self] || !is_at_hand(goal, &group->items[self]))
        needed = PR_MIN(needed, PR_MAX(best, 1U));
    for (size_t i = 0; i < group->n; i++)
        ret_unfit[i] = ret_unfit[i] || (states[i].counts_lanes && states[i].lanes < needed);
    return ret_unfit[self];
}
