/* reader_rows.h - who has had a campaign. A reader is known by a token, which is a hash of tenant, campaign and
 * address.
 *
 *   ROW_READERS        id                   -> struct wire_campaign: first_ms, last_ms and messages
 *   ROW_READER         id, first_ms, token  -> the message, le64
 *   ROW_READERS_SINCE  when the shard began to write these two
 *   ROW_READERS_LOST   when it last lost a part of its history, so that it may lack readers
 *
 * A campaign's id is a hash too, so no row has an address. A reader counts for as long as its row exists; the leader
 * decides when a campaign goes (scheduler/shard/campaigns/shard_readers.h). With first_ms, a name that is used again
 * has other keys.
 *
 * Before ROW_READERS_SINCE, readers have rows by period and without a campaign (apply/fsm_requests.h), as in 0.6.0.
 * Those of the last two periods then stay together, as the campaign whose id is all zero.
 *
 * Thread: any, with the stage locked. Errors: PR_ECORRUPT, and those of the store. */
#ifndef PR_QUEUE_READER_ROWS_H
#define PR_QUEUE_READER_ROWS_H

#include "scheduler/storage/queue/rows.h"

enum { READERS_TENANT_BYTES = 8 }; /* the part of an id that depends only on the tenant */

struct readers_id {
    uint8_t bytes[16];
};
/* name: as in campaign_rows.h, or a tenant alone. */
struct readers_id pr_readers_id(struct pr_slice name);
static inline struct pr_slice readers_id_slice(const struct readers_id *id)
{
    return pr_slice(id->bytes, sizeof id->bytes);
}

struct readers {
    struct readers_id id;
    struct wire_campaign is; /* first_ms 0: the shard has no such row */
};
/* Fills in r->is. */
PR_MUST_USE int pr_readers_peek(struct stage *s, struct readers *r);
/* The command that writes ROW_READERS_LOST. Any release can apply it. */
struct cmd pr_readers_lost(pr_wall now, struct pr_arena *arena);
/* 0: not yet. */
uint64_t pr_readers_since_ms(struct stage *s);
/* Rows of 0.6.0 from before the result were removed by that time. */
uint64_t pr_readers_old_from_ms(uint64_t at_ms);

/* These replace the content of `out`. token NULL: what all keys of the campaign begin with. */
struct pr_slice pr_reader_key(const struct readers *r, const struct cmd_token *token, struct pr_buf *out);
/* The upper bound of the keys that begin with `prefix`. */
struct pr_slice pr_readers_keys_end(struct pr_slice prefix, struct pr_buf *out);
/* False: it is not a key of ROW_READER. Sets only the id and first_ms. */
bool pr_reader_key_parse(struct pr_slice key, struct readers *ret, struct cmd_token *ret_token);

/* For any number of tokens of one campaign, while the stage stays locked. Set own.id and old_from_ms,
 * and zero the rest. */
struct reader_search {
    struct readers own, old;
    uint64_t old_from_ms; /* earlier rows of 0.6.0 do not count */
    bool loaded;
    bool found_old; /* a token was among the rows of 0.6.0 */
};
/* Only after ROW_READERS_SINCE. PR_ENOTFOUND. */
PR_MUST_USE int pr_reader_find(struct stage *s, struct reader_search *q, const struct cmd_token *token,
                               uint64_t *ret_msg_id);

#endif
