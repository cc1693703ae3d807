/* peer_lanes.h - the thread that carries frames between this node's shards and their replicas on other nodes: Raft
 * frames on one socket, checkpoints on another (common/net/bus/peers.h).
 *
 * Owns: thread, sockets. Thread: start, set, stop and join from the main thread; send and take from any. Errors: only
 * from sched_peer_lanes_start; a frame that cannot be sent is dropped, and Raft repeats it. */
#ifndef PR_SCHEDULER_MEMBER_PEER_LANES_H
#define PR_SCHEDULER_MEMBER_PEER_LANES_H

#include "common/base/log.h"
#include "common/daemon/daemon.h"
#include "common/net/bus/peers.h"
#include "scheduler/member/cluster_map.h"

struct peer_lanes;

struct peer_lanes_options {
    struct pr_bus_ctx *ctx;
    const struct pr_config *config; /* used only during the call, for this node's peer address */
    struct pr_log *log;
    uint64_t queue_bytes; /* Raft frames that may wait for one peer; 0: the default */
    /* Takes over the frame. Called on the thread of the peers, or for checkpoints on that of sched_peer_lanes_take. */
    void (*on_frame)(void *data, struct pr_peer_frame *frame);
    void *data;
};

PR_MUST_USE int sched_peer_lanes_start(const struct peer_lanes_options *o, struct peer_lanes **ret);
/* Sets the peers: all members of the map except this node. If the configuration lists a member's name, its address and
 * key there are used. */
void sched_peer_lanes_set(struct peer_lanes *p, uint64_t self, struct cluster_map *map, struct pr_config *config);
void sched_peer_lanes_send(struct peer_lanes *p, uint64_t to, enum pr_peer_channel channel, uint32_t shard,
                           struct pr_slice frame);
/* As pr_peers_take. */
bool sched_peer_lanes_take(struct peer_lanes *p, struct pr_bus_msg *msg);
/* The feature level that a member last sent; 0: not heard. */
uint32_t sched_peer_lanes_level(struct peer_lanes *p, uint64_t id);
void sched_peer_lanes_count(struct peer_lanes *p, struct pr_peers_counts *ret);
bool sched_peer_lanes_alive(const struct peer_lanes *p, uint64_t max_age_ms);
/* Call it after the last send. */
void sched_peer_lanes_stop(struct peer_lanes *p);
void sched_peer_lanes_join(struct peer_lanes *p);

#endif
