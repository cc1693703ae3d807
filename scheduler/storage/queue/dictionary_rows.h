/* dictionary_rows.h - how dictionaries (common/pack/pack.h) are stored. A whole mailing depends on one, so each row is
 * in two column families, which share no file:
 *
 *   dedup, rcpt  0xff 'c' id -> struct dictionary_use
 *   body         its body id -> the dictionary in its packed form
 *   rcpt         0xff 'd' id -> the same
 *
 * Ids are hashes of the content and come back, which keys of body must not. So a dictionary gets a new body id each
 * time it is stored. Its content is not in dedup, where it would share a block with rows that are needed to start.
 *
 * Thread: any, with the stage's lock. Errors: those of the store; PR_ECORRUPT. */
#ifndef PR_QUEUE_DICTIONARY_ROWS_H
#define PR_QUEUE_DICTIONARY_ROWS_H

#include "common/pack/pack.h"
#include "scheduler/storage/queue/rows.h"
#include "scheduler/storage/store/keyspace.h"
#include "scheduler/storage/store/stage.h"

enum { DICTIONARY_COPIES = 2 };
static inline enum kv_cf dictionary_use_family(unsigned copy)
{
    return copy == 0 ? pr_row_family(ROW_DICTIONARY_USE) : KV_RCPT;
}
struct key pr_key_dictionary_use(struct pr_slice id);

struct dictionary_use {
    uint64_t chunks;      /* that are packed with it, of messages and uploads */
    uint64_t body_id;     /* of the first copy */
    uint64_t keep_ms;     /* without chunks, it stays until then */
    uint32_t reap_minute; /* of its EXPQ_DICTIONARY row; 0: there is none, which requires chunks */
    uint32_t bytes;       /* of its packed form */
    bool retired;         /* it takes no new chunks. Its content may be gone already: then body_id is 0 */
};

void pr_dictionary_use_encode(const struct dictionary_use *u, struct pr_buf *out);
PR_MUST_USE int pr_dictionary_use_decode(struct pr_slice in, struct dictionary_use *ret);
/* From the second copy, if the first is damaged. PR_ENOTFOUND. */
PR_MUST_USE int pr_dictionary_use_read(struct stage *s, struct pr_slice id, struct dictionary_use *ret);
/* One copy of the packed form, borrowed as from pr_stage_peek. PR_ENOTFOUND. */
PR_MUST_USE int pr_dictionary_read(struct stage *s, struct pr_slice id, unsigned copy, struct pr_slice *ret);

/* The id of a chunk's dictionary in a list such as qread_msg.packed_with; empty: the chunk is not packed. */
struct pr_slice pr_dictionary_of(struct pr_slice packed_with, uint32_t chunk);

#endif
