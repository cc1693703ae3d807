/* peers.h - frames from scheduler to scheduler: one ROUTER that only receives, and for each peer one DEALER per channel
 * that only sends, so that every connection has one direction and one owner.
 *
 * Delivery is not guaranteed: a frame is dropped if its peer is not connected or its queue is full; Raft repeats it.
 * Frames to one peer on one channel keep their order. What is queued for a peer is bounded in bytes.
 *
 * Each message begins with a header (peers_header.h): version, channel, cluster id, shard, from, to, feature level. A
 * frame is accepted only if `from` is the id of the peer whose key opened the connection (with keys), `to` is this
 * node, and the cluster is the same; otherwise it is dropped and counted.
 *
 * Owns: sockets, queues. Borrows: the context and the loop, until on_closed. Thread: the loop's, except for
 * pr_peers_send, _take, _level, _count and pr_peer_frame_free: any. Use a separate loop: on a busy one, heartbeats
 * would be late and leaders would lose their leadership. Reentrancy: on_frame may send; it must not close. Errors: see
 * each. */
#ifndef PR_NET_PEERS_H
#define PR_NET_PEERS_H

#include <uv.h>

#include "common/base/shared.h"
#include "common/net/bus/bus.h"

enum pr_peer_channel {
    PR_PEER_RAFT, /* to peer_address: replication */
    PR_PEER_BULK, /* to bulk_address: copies of the queue; the receiving node passes them to pr_peers_take */
    PR_PEER_CHANNEL_NR,
};

enum { PR_PEERS_MAX = 128, PR_PEER_FRAME_MAX = 40 * 1024 * 1024 };

/* A received frame that was checked. Owns its bytes. */
struct pr_peer_frame {
    struct pr_bus_msg *msg;
    enum pr_peer_channel channel;
    uint32_t shard;
    uint64_t from;                           /* the peer */
    uint32_t from_generation, to_generation; /* of the replicas, as the sender gave them */
    struct pr_slice bytes; /* borrowed from msg */
};
void pr_peer_frame_free(struct pr_peer_frame *f);

/* Takes over the frame. Called on the loop's thread for PR_PEER_RAFT, on the thread of pr_peers_take for PR_PEER_BULK. */
typedef void (*pr_peer_frame_fn)(void *data, struct pr_peer_frame *frame);

struct pr_peers_options {
    struct pr_bus_ctx *ctx;
    const char *address; /* where peers connect to us: config->cluster.nodes[self].peer_address */
    /* Limit for each peer, including bytes that ZeroMQ has not sent yet; 0: 64 MB and 8 MB. An empty queue accepts a frame of any size. */
    uint64_t queue_bytes[PR_PEER_CHANNEL_NR];
    uint32_t feature_level; /* ours, sent with every frame */
    pr_peer_frame_fn on_frame;
    /* A lane cannot be opened (bad address, no key), so its frames are dropped. Called on the loop's thread; may be NULL. */
    void (*on_notice)(void *data, const char *text);
    void *data;
};

/* Another scheduler (not this node). Strings are copied. */
struct pr_peer {
    uint64_t id;               /* Raft id, > 0 */
    const char *name;          /* of the node; with keys: the one its key is bound to */
    const char *address;       /* peer_address */
    const char *bulk_address;  /* NULL: nothing is sent on PR_PEER_BULK */
    const char *key;           /* public key of the node; NULL or "": the lanes are not secured */
    bool refused;              /* because of its version: its key is admitted, but no frame is sent or accepted */
};

struct pr_peers;
PR_MUST_USE int pr_peers_new(uv_loop_t *loop, const struct pr_peers_options *o, struct pr_peers **ret, char **reterr_text);

/* Sets our own id (0: not known yet; then nothing is sent or accepted) and the list of peers, which replaces the previous
 * one. Peers with the same id, addresses and key keep their lanes and queues; other lanes are closed and opened. */
void pr_peers_set(struct pr_peers *p, uint64_t cluster_id, uint64_t self, const struct pr_peer *list, size_t n);

/* Copies the frame or drops it (and counts why). Frames above PR_PEER_FRAME_MAX are dropped. Any thread. */
void pr_peers_send(struct pr_peers *p, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame);

/* The same, from one replica to another. The upper half of `to` is the generation of the receiver; the header has both in its ids. */
void pr_peers_send_as(struct pr_peers *p, uint32_t generation, uint64_t to, enum pr_peer_channel channel, uint32_t shard,
                      struct pr_slice frame);
/* Likewise on PR_PEER_RAFT, but it takes a reference instead of a copy. */
void pr_peers_share(struct pr_peers *p, uint32_t generation, uint64_t to, uint32_t shard, struct pr_shared *frame);

/* Handles a message that came to this node's bulk ROUTER. True: it was a peer's frame, and was passed to on_frame, or
 * dropped and counted. False: it is something else, and still belongs to the caller. */
bool pr_peers_take(struct pr_peers *p, struct pr_bus_msg *msg);

enum pr_peer_drop {
    PR_PEER_DROP_NOT_CONNECTED,
    PR_PEER_DROP_FULL,
    PR_PEER_DROP_UNKNOWN,   /* its sender or receiver is not in the list */
    PR_PEER_DROP_SPOOFED,   /* `from` is not the node of the key */
    PR_PEER_DROP_MALFORMED, /* header, size */
    PR_PEER_DROP_VERSION,   /* unknown header version, or a refused peer */
    PR_PEER_DROP_CLUSTER,   /* another cluster, or for another node */
    PR_PEER_DROP_NR,
};
extern const char *const pr_peer_drop_names[PR_PEER_DROP_NR + 1]; /* NULL at the end */

/* The feature level that a peer last sent; 0: not heard since its lane was opened, or not listed. Any thread. */
uint32_t pr_peers_level(struct pr_peers *p, uint64_t id);

struct pr_peers_counts {
    uint64_t sent, sent_bytes, received, received_bytes;
    uint64_t dropped[PR_PEER_DROP_NR];
    uint64_t queued_bytes; /* now, to all peers */
};
void pr_peers_count(struct pr_peers *p, struct pr_peers_counts *ret);

/* Sends queued frames for up to 2 s; nothing is received any more. Other threads must stop sending before on_closed;
 * frames that they send until then are dropped. */
void pr_peers_close(struct pr_peers *p, void (*on_closed)(void *data), void *data);

#endif
