/* quota_frames.h - sends a frame about quotas to one replica of a shard. */
#ifndef PR_SCHEDULER_SHARD_QUOTA_FRAMES_H
#define PR_SCHEDULER_SHARD_QUOTA_FRAMES_H

#include "common/wire/peer.h"
#include "scheduler/shard/shard_internal.h"

/* To the one on this node. */
void sched_shard_quota_post(struct shard *s, uint32_t shard, struct pr_slice frame);
/* Between a stand-in and a borrower: to the one on that member, 0 for this node. */
void sched_shard_quota_send(struct shard *s, uint64_t member, uint32_t shard, struct wire_peer_msg *f);

#endif
