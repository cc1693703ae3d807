/* keyspace.h - keys of the column families. Big-endian, so that byte order is the order of the tuple.
 *
 *   meta   name                                   -> applied index and term, counters, open uploads, head of the event log, balances
 *   flow   flow u32                               -> tenant, class, pool, domain
 *   msg    msg u64                                -> message record
 *   rcpt   msg u64, group u16                     -> group record: recipients and their status
 *   sched  flow u32, due_ms u64, msg u64, group u16, seq u32 -> enough to schedule
 *   lease  msg u64, group u16                     -> issue record
 *   expq   minute u32, kind u8, id u64            -> nothing
 *   expq   minute u32, kind u8, id of a dictionary -> nothing
 *   body   body u64, chunk u32                    -> bytes
 *   dedup  log index u64                          -> time, (token, msg or request)* of one entry
 *   dedup  0xff ...                               -> the rows of scheduler/storage/queue/rows.inc
 *   gate   name                                   -> likewise
 *   event  last number u64                        -> events (scheduler/storage/queue/event_rows.h)
 *
 * sched keys end in a sequence number of the group (not the attempt number). So each time a row
 * is filed, also by an operator's retry or release, its key is new, as single deletes require.
 * dedup has one row per log entry, not per token. The window of recent tokens is in memory; the
 * rows only rebuild it at start, and are removed by ranges when their tokens leave the
 * window. Notes came later and have no family of their own, because members of an older version could not open a
 * checkpoint with one. No log index begins with 0xff. */
#ifndef PR_STORE_KEYSPACE_H
#define PR_STORE_KEYSPACE_H

#include <stdint.h>

#include "scheduler/storage/store/kv.h"

enum { KEY_MAX = 32, KEY_DICTIONARY_ID_LEN = 16 };

/* A key by value. The slice that key_slice returns is valid as long as the key. */
struct key {
    uint8_t len;
    char bytes[KEY_MAX];
};
static inline struct pr_slice key_slice(const struct key *k) { return pr_slice(k->bytes, k->len); }

enum expq_kind {
    EXPQ_CHECK = 1,  /* message: delay warning or expiry */
    EXPQ_BODY = 2,   /* open upload: reap */
    EXPQ_REPORT = 3, /* message that only waits for its failure report */
    EXPQ_DICTIONARY = 4, /* dictionary that may be unused: reap */
};

struct pr_key_sched {
    uint32_t flow;
    uint64_t due_ms;
    uint64_t msg_id;
    uint16_t group;
    uint32_t seq;
};
struct pr_key_expq {
    uint32_t minute;
    enum expq_kind kind;
    uint64_t id;
    char dictionary[KEY_DICTIONARY_ID_LEN]; /* instead of id */
};

static inline uint32_t key_minute(uint64_t ms) { return (uint32_t)(ms / 60000); }

struct key pr_key_applied(void);
struct key pr_key_counters(void);
struct key pr_key_ages(void);
struct key pr_key_held(void);
struct key pr_key_notes(void);
struct key pr_key_epoch(void);
struct key pr_key_events(void);
struct key pr_key_erasure_mark(uint32_t which);
struct key pr_key_upload(uint64_t body_id);
struct key pr_key_flow(uint32_t flow);
struct key pr_key_msg(uint64_t msg_id);
struct key pr_key_rcpt(uint64_t msg_id, uint16_t group);
struct key pr_key_lease(uint64_t msg_id, uint16_t group);
struct key pr_key_sched(const struct pr_key_sched *s);
/* Lower bound for the rows of a flow that are due at or after due_ms. */
struct key pr_key_sched_from(uint32_t flow, uint64_t due_ms);
struct key pr_key_expq(uint32_t minute, enum expq_kind kind, uint64_t id);
struct key pr_key_expq_dictionary(uint32_t minute, struct pr_slice id);
struct key pr_key_dictionary(struct pr_slice id);
struct key pr_key_expq_from(uint32_t minute);
struct key pr_key_body(uint64_t body_id, uint32_t chunk);
struct key pr_key_dedup(uint64_t index);
struct key pr_key_event(uint64_t number);

/* Lower bound for the notes' rows, and upper bound for the others of the family. */
struct key pr_key_notes_from(void);
/* This can be longer than struct key; it clears `out` first. An empty name gives the lower bound. */
void pr_key_balance(struct pr_slice tenant, struct pr_buf *out);
struct pr_slice pr_key_balance_tenant(struct pr_slice key);

/* PR_ECORRUPT when the key does not have the family's form. */
PR_MUST_USE int pr_key_sched_parse(struct pr_slice key, struct pr_key_sched *ret);
PR_MUST_USE int pr_key_expq_parse(struct pr_slice key, struct pr_key_expq *ret);
PR_MUST_USE int pr_key_msg_parse(struct pr_slice key, uint64_t *ret_msg_id);
PR_MUST_USE int pr_key_group_parse(struct pr_slice key, uint64_t *ret_msg_id, uint16_t *ret_group);
PR_MUST_USE int pr_key_flow_parse(struct pr_slice key, uint32_t *ret_flow);
PR_MUST_USE int pr_key_dedup_parse(struct pr_slice key, uint64_t *ret_index);
PR_MUST_USE int pr_key_event_parse(struct pr_slice key, uint64_t *ret_number);

#endif
