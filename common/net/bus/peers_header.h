/* peers_header.h - the header of each frame between schedulers: 36 octets, little-endian.
 *
 *   0 'P' version channel | cluster id (8) | shard (4) | from (8) | to (8) | feature level of the sender (4)
 *
 * No protobuf message begins with 0, so a socket may carry both. Owns: nothing. Thread: any. */
#ifndef PR_NET_PEERS_HEADER_H
#define PR_NET_PEERS_HEADER_H

#include <stdbool.h>

#include "common/base/buf.h"

enum { PEERS_HEADER_VERSION = 1, PEERS_HEADER_BYTES = 36 };

struct peers_header {
    uint8_t version, channel;
    uint32_t shard, level;
    uint64_t cluster_id, from, to;
};

bool pr_peers_header_is(struct pr_slice s);
/* Appends the header, with our version. */
void pr_peers_header_encode(const struct peers_header *h, struct pr_buf *out);
/* PR_EPARSE; PR_EVERSION. */
PR_MUST_USE int pr_peers_header_decode(struct pr_slice s, struct peers_header *ret);

#endif
