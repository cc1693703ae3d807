/* shard_walls.h - the wall clocks of a shard's members. They tell each other their time once a second, so that one
 * wrong clock is outvoted (queue_clock.h). The same frame says how fit the sender is to lead.
 * Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_SHARD_WALLS_H
#define PR_SCHEDULER_SHARD_SHARD_WALLS_H

#include "common/wire/peer.h"
#include "scheduler/shard/shard.h"
#include "scheduler/storage/raft/raft_host.h"

/* Tells the member our time, unless that was less than a second ago. */
void sched_shard_walls_tell(struct shard *s, uint64_t member);
void sched_shard_walls_heard(struct shard *s, uint64_t from, const struct wire_peer_clock *clock);
/* What the clocks of the other members show now; returns their number. */
size_t sched_shard_walls_now(const struct shard *s, pr_wall ret[RAFT_MEMBERS_MAX]);
/* What the member said last, or this node would say now; all zero if it has said nothing. */
struct wire_peer_clock sched_shard_walls_of(const struct shard *s, uint64_t member);
/* True if this node cannot read suspensions or the suppression list, which concern the mail of all shards. */
bool sched_shard_lacks_rows(const struct shard *s);

#endif
