/* peer_lanes.h - the thread that carries frames between this node's shards and their replicas on other nodes: Raft
 * frames on one socket, checkpoints on another (common/net/bus/peers.h).
 *
 * Owns: thread, sockets. Thread: start, set and stop from the main thread; send and take from any. Errors: only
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
    const char *address; /* this node's peer address; copied */
    struct pr_log *log;
    uint64_t queue_bytes; /* Raft frames that may wait for one peer; 0: the default */
    /* Takes over the frame. Called on the thread of the peers, or for checkpoints on that of pr_peers_take. */
    void (*on_frame)(void *data, struct pr_peer_frame *frame);
    void *data;
};

PR_MUST_USE int sched_peer_lanes_start(const struct peer_lanes_options *o, struct peer_lanes **ret);
/* Sets the peers: all members of the map except this node. If the configuration lists a member's name, its address and
 * key there are used. muted: no frame is sent or taken. refused: likewise for the members at these positions. */
void sched_peer_lanes_set(struct peer_lanes *p, uint64_t self, bool muted, struct pr_bits refused,
                          struct cluster_map *map, struct pr_config *config);
/* For pr_peers_send, pr_peers_take, pr_peers_level and pr_peers_count. */
struct pr_peers *sched_peer_lanes_peers(const struct peer_lanes *p);
bool sched_peer_lanes_alive(const struct peer_lanes *p, uint64_t max_age_ms);
/* Call it after the last send. It waits for the thread, and frees p. */
void sched_peer_lanes_stop(struct peer_lanes *p);

#endif
