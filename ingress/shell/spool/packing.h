/* packing.h - the chunks of uploads as differences from earlier ones (common/pack/catalogue.h), and their
 * dictionaries on the way to the shards. Part of the spool.
 *
 * Owns: the catalogue. Borrows: the metrics. Thread: that of the spool. Errors: none; a chunk stays or becomes plain.
 */
#ifndef PR_INGRESS_SHELL_PACKING_H
#define PR_INGRESS_SHELL_PACKING_H

#include "common/base/bits.h"
#include "common/base/metrics.h"
#include "common/pack/catalogue.h"
#include "common/wire/messages.h"

struct packing {
    struct pr_metrics *metrics;
    struct catalogue *catalogue; /* made when it is first needed */
    size_t limit_bytes;          /* 0: off */
    size_t told_bytes;           /* to the metrics */
    struct pr_bits shards;       /* whose leaders take packed chunks */
};

/* What a chunk needs to be unpacked. Zeroed: it is plain. */
struct packed_chunk {
    struct catalogue_entry *entry;
    unsigned missed; /* times that a shard has lacked the dictionary */
    bool suspected;  /* it has lacked that of an earlier chunk */
};

void ing_packing_fini(struct packing *p);
void ing_packing_tick(struct packing *p, pr_mono now);
/* What the leader of a shard says. */
void ing_packing_hear(struct packing *p, uint32_t shard, bool packs);
bool ing_packing_is_on(const struct packing *p);

/* True: *ret_packed, which the caller frees, takes the place of the chunk. An empty scope shares with nobody. */
bool ing_packing_pack(struct packing *p, struct pr_slice scope, struct pr_slice chunk, struct packed_chunk *ret,
                      struct pr_buf *ret_packed);
/* Call this before a chunk is sent. True: it cannot go packed to that shard, and is plain from now on: *ret_plain,
 * which the caller frees, takes its place. */
bool ing_packing_undo(struct packing *p, struct packed_chunk *chunk, uint32_t shard, struct pr_slice packed,
                      struct pr_buf *ret_plain);
/* For the frame in which the chunk is sent now; borrowed from the chunk. */
struct wire_packing ing_packing_send(struct packing *p, const struct packed_chunk *chunk, uint32_t shard, pr_mono now);
void ing_packing_release(struct packing *p, struct packed_chunk *chunk);

#endif
