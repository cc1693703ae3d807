/* fitness.h - which members of a group may lead it. A member may not if
 *
 *   - it cannot read the suspensions, the suppression list or the tenants, which concern the mail of all shards;
 *   - its disk is nearly full, and that of another voter is not;
 *   - it is slow (scheduler/node/slow_watch.h), and another can lead. A slow leader stays if the others are not a
 *     majority, because the election would wait for its disk;
 *   - fewer ingresses and deliverers are connected to it than to the leader, as after a move to another address.
 *
 * A leader that should not go on is content with the best connected of the others, unless that has no lane at all.
 *
 * Pure. Errors: none. */
#ifndef PR_SCHEDULER_MEMBER_FITNESS_H
#define PR_SCHEDULER_MEMBER_FITNESS_H

#include "common/wire/peer.h"
#include "scheduler/member/cluster_map.h"

/* For the leader. states, slow, ret_unfit: in the order of the group. goes: the leader stops or leaves the group.
 * Returns true if the leader itself is unfit. */
bool sched_fitness_judge(const struct wire_cluster *goal, const struct raft_members *group,
                         const struct wire_peer_clock *states, const bool *slow, bool goes, bool *ret_unfit);

#endif
