/* A cluster of fixed members, and the frames that its shards send each other besides those of Raft. */
#include "bystander.h"
#include "common/net/bus/peers.h"
#include "common/wire/version.h"
#include "scheduler/shard/shard.h"

static struct cluster_map *make_map(void *data)
{
    const struct world *w = the_world();
    struct wire_member members[NODES_MAX];
    (void)data;
    for (unsigned n = 0; n < w->plan.nodes; n++)
        members[n] = (struct wire_member){.id = n + 1,
                                          .name = pr_slice_str(w->procs[PROC_NODE + n].name),
                                          .address = pr_slice_str(w->addresses[n][0]),
                                          .bulk_address = pr_slice_str(w->addresses[n][1]),
                                          .peer_address = PR_SLICE_LIT("ipc:///nonexistent/peer"),
                                          .voter = true,
                                          .founder = true,
                                          .incarnation = n + 1};
    return sched_cluster_map_new(&(struct wire_cluster){.cluster_id = 1,
                                                        .revision = 1,
                                                        .next_id = w->plan.nodes + 1,
                                                        .n_homes = w->plan.shards,
                                                        .feature_level = WIRE_FEATURE_LEVEL,
                                                        .members = members,
                                                        .n = w->plan.nodes});
}

static void arrive(struct world *w, void *ptr, uint64_t to)
{
    struct pr_peer_frame *f = ptr;
    struct shard *s = node_shard(w, (unsigned)to, f->shard);
    struct sched_shard_post *post = pr_new(struct sched_shard_post);
    struct proc *before = dlv_client_enter(&w->procs[PROC_NODE + to]);
    post->kind = SHARD_POST_PEER;
    post->frame = f;
    if (s == NULL || w->cut[PROC_NODE + f->from - 1][PROC_NODE + to] || sched_shard_post(s, post) != 0)
        sched_shard_post_free(post);
    leave(before);
}

/* It arrives at once, in the order of sending, so that none is on its way when the world ends. */
static void to_peer(void *data, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame)
{
    struct world *w = the_world();
    struct pr_peer_frame *f = pr_malloc(sizeof *f + frame.len);
    (void)data;
    memcpy(f + 1, frame.ptr, frame.len);
    *f = (struct pr_peer_frame){.channel = channel,
                                .shard = shard,
                                .from = w->running->id - PROC_NODE + 1,
                                .bytes = pr_slice(f + 1, frame.len)};
    arrive(w, f, to - 1);
}

static uint32_t level(void *data, uint64_t member)
{
    (void)data;
    (void)member;
    return WIRE_FEATURE_LEVEL;
}

static size_t asking(void *data, uint64_t for_ms, struct pr_arena *arena, struct wire_member *out, size_t max)
{
    (void)data;
    (void)for_ms;
    (void)arena;
    (void)out;
    (void)max;
    return 0;
}

static void on_cluster(void *data, struct cluster_map *map)
{
    (void)data;
    sched_cluster_map_unref(map);
}

void members_join(struct world *w, unsigned node, struct shard_options *o)
{
    o->raft_id = node + 1;
    o->founding = make_map(w);
    o->to_peer = to_peer;
    o->cluster = make_map;
    o->level = level;
    o->asking = asking;
    o->on_cluster = on_cluster;
}
