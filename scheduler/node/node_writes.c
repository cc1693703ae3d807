/* Connects writes.h to the node. A single machine may become part of a cluster while it runs. */
#include "common/sys/clock.h"
#include "scheduler/api/context.h"

static uint64_t leader(void *data, uint32_t shard)
{
    struct node *n = data;
    return sched_directory_leader(n->directory, shard, pr_clock_now().mono);
}

static void to_peer(void *data, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame)
{
    struct node *n = data;
    pr_peers_send(sched_peer_lanes_peers(n->peers), to, channel, shard, frame);
}

void sched_node_writes_start(struct node *n)
{
    n->writes = sched_writes_new(&(struct writes_options){.member = n->identity.id,
                                                          .leader = leader,
                                                          .to_peer = to_peer,
                                                          .to_shard = sched_node_to_shard,
                                                          .cluster = sched_node_cluster,
                                                          .data = n});
}
