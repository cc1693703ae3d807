/* shard_walls.h - the wall clocks of a shard's members. They tell each other their time once a second, so that one
 * wrong clock is outvoted (queue_clock.h). The same frame says whether the sender's node lacks the rows of a shard
 * (stop_book.h), and so should not lead. Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_SHARD_WALLS_H
#define PR_SCHEDULER_SHARD_SHARD_WALLS_H

#include "scheduler/shard/shard.h"
#include "scheduler/storage/raft/raft_host.h"

/* Call it with each frame on the Raft channel, before the frame is answered. True: it was one of ours. */
bool sched_shard_walls_frame(struct shard *s, uint64_t from, struct pr_slice frame);
/* What the clocks of the other members show now; returns their number. */
size_t sched_shard_walls_now(const struct shard *s, pr_wall ret[RAFT_MEMBERS_MAX]);
/* What another member said last. */
bool sched_shard_walls_lacks_rows(const struct shard *s, uint64_t member);

#endif
