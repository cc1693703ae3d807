/* block.h - the Bloom filter of a range of messages. All zero is an empty one. Thread: one at a time. */
#ifndef PR_QUEUE_INDEX_BLOCK_H
#define PR_QUEUE_INDEX_BLOCK_H

#include "scheduler/storage/queue_index/queue_index.h"

enum { BLOCK_BYTES = 1024 };

struct queue_block {
    uint32_t n_messages, n_keys;
    uint8_t bits[BLOCK_BYTES];
};

/* Fills an empty block with the first messages of the range. Returns the id up to which it covers the range. With
 * `whole`, that is all of it, however full the block gets. */
uint64_t pr_queue_block_read(struct queue_block *b, struct stage *stage, struct id_range range, bool whole);
bool pr_queue_block_has(const struct queue_block *b, const struct index_keys *keys);
void pr_queue_block_edit(struct queue_block *b, enum fsm_edit edit);
/* False: `into` has no room. */
bool pr_queue_block_merge(struct queue_block *into, const struct queue_block *b);

#endif
