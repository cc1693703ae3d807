/* channel.h - a TLS 1.3 connection whose pre-shared key is the hash of a token. It carries whole messages.
 *
 * Owns: the TLS state; the caller closes the descriptor. Thread: any that may block, until the deadline.
 * Errors: PR_EDENIED: the two sides do not have the same key; PR_ETOOBIG; those of common/net/client/socket.h. */
#ifndef PR_JOIN_CHANNEL_H
#define PR_JOIN_CHANNEL_H

#include "common/join/token.h"

struct ssl_st;

/* Set the members up to `data`, and leave the others zeroed. */
struct pr_join_channel {
    int fd;
    uint64_t deadline_ms;
    /* On the server's side: finds the hash of the token with this id. */
    bool (*find)(void *data, uint64_t id, struct pr_join_hash *ret);
    void *data;

    struct pr_join_hash hash; /* the client sets it */
    uint64_t id;              /* that the client has named; 0: it has not got so far */
    struct ssl_st *ssl;
};

PR_MUST_USE int pr_join_channel_open(struct pr_join_channel *c);
PR_MUST_USE int pr_join_channel_send(struct pr_join_channel *c, struct pr_slice message);
PR_MUST_USE int pr_join_channel_receive(struct pr_join_channel *c, size_t max, struct pr_buf *out);
void pr_join_channel_fini(struct pr_join_channel *c);

#endif
