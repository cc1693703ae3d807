#include "scheduler/member/fitness.h"

#include "common/base/alloc.h"

enum { HEARD_MS = 2000 };

static bool is_at_hand(const struct wire_cluster *goal, const struct raft_member *m)
{
    const struct wire_member *listed = sched_cluster_by_id(goal, m->node);
    return m->role == RAFT_MEMBER_VOTER && (m->is_self || m->contact_ms <= HEARD_MS) && listed != NULL &&
           listed->voter && !listed->drained;
}

bool sched_fitness_judge(const struct wire_cluster *goal, const struct raft_members *group,
                         const struct wire_peer_clock *states, bool goes, bool *ret_unfit)
{
    size_t self = 0;
    bool room = false;
    uint32_t best = 0;
    for (size_t i = 0; i < group->n; i++) {
        self = group->items[i].is_self ? i : self;
        room = room || (is_at_hand(goal, &group->items[i]) && !states[i].disk_full);
    }
    for (size_t i = 0; i < group->n; i++) {
        ret_unfit[i] = states[i].lacks_rows || (states[i].disk_full && room) || (i == self && goes);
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
