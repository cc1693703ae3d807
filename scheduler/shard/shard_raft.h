/* shard_raft.h - the shard's Raft host, and the frames of other replicas. */
#ifndef PR_SCHEDULER_SHARD_SHARD_RAFT_H
#define PR_SCHEDULER_SHARD_SHARD_RAFT_H

#include "scheduler/shard/shard_internal.h"

PR_MUST_USE int sched_shard_raft_start(struct shard *s, uv_loop_t *loop);
/* A shard that was started without a cluster takes over what `o` has for one. */
void sched_shard_raft_connect(struct shard *s, const struct shard_options *o);
void sched_shard_on_peer(struct shard *s, const struct pr_peer_frame *f);
/* A frame that is not Raft's. from: the member, 0 for a shard of this node. */
void sched_shard_on_peer_msg(struct shard *s, uint64_t from, struct pr_slice frame);

/* For each step of work that comes in any number, such as a flow or a command. */
static inline void sched_shard_keep_alive(void *shard)
{
    struct shard *s = shard;
    if (s->raft != NULL)
        pr_raft_host_keep_alive(s->raft);
}

#endif
