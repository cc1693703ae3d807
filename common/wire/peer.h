/* peer.h - what the replicas of a shard say to each other, besides Raft (proto/peer.proto).
 *
 * Borrows: decoded names point into the frame or the arena, arrays are in the arena. Thread: any.
 * Errors: PR_EPARSE; PR_EVERSION for a frame that this version does not know. */
#ifndef PR_WIRE_PEER_H
#define PR_WIRE_PEER_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/mail/quota.h"

enum wire_peer_type { WIRE_PEER_CLOCK, WIRE_PEER_QUOTA_ASK, WIRE_PEER_QUOTA_GRANT, WIRE_PEER_WRITE, WIRE_PEER_WRITTEN };

struct wire_peer_clock {
    pr_wall wall;
    bool lacks_rows; /* the sender's node cannot read one of its replicas */
    bool disk_full;
    bool counts_lanes; /* false: the next is not known */
    uint32_t lanes;    /* of ingresses and deliverers, that are connected to it */
};

/* A command for the leader of a shard, and its answer (scheduler/shard/writes.h). */
struct wire_peer_write {
    uint64_t origin; /* if it is relayed: the member that it came from */
    uint64_t boot_id, serial;
    uint64_t oldest; /* the lowest serial for this shard that the sender still waits for */
    uint64_t term;   /* it must not be committed in another one, unless any_term is set */
    bool any_term;
    struct pr_slice entry; /* a log entry with one command */
    uint64_t awaited;      /* not 0: a replica of shard 0 ignores the entry, and answers when it has this index */
};

enum wire_written_outcome {
    WIRE_WRITTEN_OK,
    WIRE_WRITTEN_OTHER_TERM,
    WIRE_WRITTEN_UNUSED, /* keeps the numbers of the others */
    WIRE_WRITTEN_TOO_NEW,
    WIRE_WRITTEN_TOO_BIG,
    WIRE_WRITTEN_INVALID,
    WIRE_WRITTEN_NR,
};
struct wire_peer_written {
    uint64_t origin, boot_id, serial;
    uint32_t shard;
    uint64_t term;
    enum wire_written_outcome outcome;
    uint64_t index;
    bool changed;
};

struct wire_peer_msg {
    enum wire_peer_type type;
    bool relayed; /* a node that does not lead the shard has passed it on, so no other does */
    union {
        struct wire_peer_clock clock;
        struct quota_ask ask;
        struct quota_grant grant;
        struct wire_peer_write write;
        struct wire_peer_written written;
    };
};

/* False: it is Raft's. Those frames begin with a number that is too small for a protobuf tag. */
static inline bool pr_wire_is_peer_msg(struct pr_slice frame) { return frame.len > 0 && (uint8_t)frame.ptr[0] >= 8; }
void pr_wire_peer_encode(const struct wire_peer_msg *m, struct pr_buf *out);
PR_MUST_USE int pr_wire_peer_decode(struct pr_slice frame, struct pr_arena *arena, struct wire_peer_msg *ret);

#endif
