/* token_lookup.h - asks the queue which of some tokens it knows, with one question to each shard concerned.
 *
 * A token's owner recognises it anyway when the message arrives. But a mailing's tokens outlast a move of the keys
 * (common/wire/key_owners.h), and only this look-up finds them in their former shard. So after a move it asks all.
 *
 * Borrows: the look-up and its entries, until `done`, which comes from the loop within seconds. Thread: the spool's. */
#ifndef PR_INGRESS_SHELL_SPOOL_TOKEN_LOOKUP_H
#define PR_INGRESS_SHELL_SPOOL_TOKEN_LOOKUP_H

#include "ingress/shell/spool/spool.h"

enum { TOKEN_LOOKUP_MAX = 1024 };

struct token_entry {
    struct wire_token token;
    bool wanted;
    char id[WIRE_QUEUE_ID_LEN + 1]; /* of the message that was stored under it; empty: none */
    uint64_t request;               /* that message's fingerprint */
};

struct token_lookup {
    struct token_entry *entries;
    size_t n;
    enum wire_key_life life;
    struct pr_slice tenant, campaign; /* of readers */
    void (*done)(void *data);
    void *data;
    /* The result. */
    bool moved;      /* all shards were asked */
    bool incomplete; /* one that may know some has not answered */
    bool uncertain;  /* one may have lost some */
    /* Private. */
    bool skipped_lost;
    unsigned waiting;
};

/* False: the result is there already, and `done` is not called. */
bool ing_token_lookup_begin(struct spool *sp, struct token_lookup *l);

/* For the spool. */
void ing_token_lookup_fill(const struct upload *u, struct wire_enqueue_item *ret);
void ing_token_lookup_hear(const struct upload *u, const struct wire_enqueue_ack_item *ack);
void ing_token_lookups_tick(struct spool *sp, pr_mono now);

#endif
