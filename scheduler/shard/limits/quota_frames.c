#include "scheduler/shard/limits/quota_frames.h"

#include "common/base/alloc.h"

void sched_shard_quota_post(struct shard *s, uint32_t shard, struct pr_slice frame)
{
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = SHARD_POST_QUOTA;
    pr_buf_add(&item->quota, frame);
    if (s->o.to_shard(s->o.data, shard, item) != 0)
        sched_shard_post_free(item);
}

void sched_shard_quota_send(struct shard *s, uint64_t member, uint32_t shard, struct wire_peer_msg *f)
{
    struct pr_buf out = {0};
    pr_wire_peer_encode(f, &out);
    if (member == 0 || member == pr_wire_member_of(s->o.raft_id))
        sched_shard_quota_post(s, shard, pr_buf_slice(&out));
    else if (s->o.to_peer != NULL)
        s->o.to_peer(s->o.data, member, PR_PEER_RAFT, shard, pr_buf_slice(&out));
    pr_buf_fini(&out);
}
