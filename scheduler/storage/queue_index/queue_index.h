/* queue_index.h - tells a search which parts of a shard's queue it can skip.
 *
 * The messages are divided into blocks by their ids. Each block has a Bloom filter of its recipients, domains, senders,
 * campaigns and holds, about four octets for each message. The leader builds it in memory, so it is no part of the
 * replicated state. What it does not cover yet is read: that costs time, never a result.
 *
 * Owns: the blocks. Borrows: the stage. Thread: the state machine's changes it, any may look. Errors: none; a block
 * with a row that cannot be read matches everything. */
#ifndef PR_QUEUE_INDEX_QUEUE_INDEX_H
#define PR_QUEUE_INDEX_QUEUE_INDEX_H

#include "scheduler/storage/event_index/keys.h"
#include "scheduler/storage/queue/queue_read.h"

enum { QUEUE_INDEX_BLOCK = 256 }; /* messages */

struct queue_index;

struct queue_index *pr_queue_index_new(struct stage *stage);
void pr_queue_index_free(struct queue_index *x);
void pr_queue_index_clear(struct queue_index *x);
/* For pr_fsm_watch_edits. */
void pr_queue_index_note(void *index, uint64_t msg_id, enum fsm_edit edit);
/* Reads one block: new messages up to last_id, or old ones again if most have left. `queued` is their number in the
 * shard. False: there was nothing to do. */
bool pr_queue_index_step(struct queue_index *x, uint64_t last_id, uint64_t queued);

/* A message has all of them. Empty ones say nothing. */
struct queue_terms {
    struct pr_slice recipient, sender; /* addresses; "<>" is the null sender */
    struct pr_slice domain;            /* of a routing key or a recipient */
    struct pr_slice sender_domain, campaign;
    bool held; /* as a whole or in part */
};
struct index_keys pr_queue_index_keys(const struct queue_terms *t);

/* The ids above `after`, up to `last`. */
struct id_range {
    uint64_t after, last;
};
/* The first range above `after` that may have a message with all these keys. The last range ends with UINT64_MAX. */
struct id_range pr_queue_index_next(struct queue_index *x, const struct index_keys *keys, uint64_t after);

#endif
