/* note_book.h - notes: short values by key that all ingress nodes share, such as who has passed a test. The queue nodes keep
 * them (the leader of the shard a key hashes to, scheduler/storage/queue/fsm_notes.c); each ends by itself. This is the part of one
 * lane: questions under way, answers of the last seconds, and what was learned lately. Pure.
 *
 *   ask   -> a recent answer is known: returned at once
 *         -> otherwise the leader is asked, and the caller waits, at most ING_NOTE_WAIT_MS; then the answer is UNKNOWN
 *   learn -> this lane knows it at once, the others after about ING_NOTE_FRESH_MS at most
 *
 * What was learned is sent again for some seconds if the shard's leader changes, so a node that fails takes little with it.
 * Two lanes that learn something of one key at the same time do not see each other: the later one counts.
 *
 * Owns: keys, values. Borrows: asks, which the caller embeds, until they are answered or cancelled.
 * Thread: one at a time. Reentrancy: `answered` may call everything but _free; `send` must not call the book. */
#ifndef PR_INGRESS_CORE_NOTE_BOOK_H
#define PR_INGRESS_CORE_NOTE_BOOK_H

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/slice.h"
#include "ingress/cluster/shards.h"

enum {
    ING_NOTE_KEY_MAX = 128, /* longer keys are cut, so put what matters first or use a hash */
    ING_NOTE_VALUE_MAX = 1024,
    ING_NOTE_WAIT_MS = 1000,
    ING_NOTE_FRESH_MS = 10000,  /* an answer may be used again for this time */
    ING_NOTE_RESEND_MS = 10000, /* what was learned is sent to a new leader for this time */
    ING_NOTE_BATCH = 64,
};

enum ing_note_state {
    ING_NOTE_WAIT,
    ING_NOTE_FOUND,
    ING_NOTE_NONE,
    ING_NOTE_UNKNOWN, /* no leader has answered */
};

struct ing_note_entry;
struct ing_note_ask {
    void (*answered)(struct ing_note_ask *ask); /* set these two before the call */
    void *owner;
    bool fresh; /* ask the leader, whatever is known here */
    enum ing_note_state state;
    /* FOUND: */
    struct pr_slice value;     /* borrowed until the next call of the book */
    uint64_t age_ms, left_ms;  /* since it was learned; until it ends */
    /* private */
    struct pr_list link, of_entry;
    struct ing_note_entry *entry;
    pr_mono until;
};

struct ing_note_item {
    struct pr_slice key, value;
    uint64_t age_ms, left_ms; /* left_ms 0: there is none; when sent: forget it */
};
enum ing_note_leader { ING_NOTE_LEADER_NONE, ING_NOTE_LEADER_OLD /* its version keeps no notes */, ING_NOTE_LEADER_OK };
struct ing_note_ops {
    /* The shard that keeps a key: below ING_SHARDS_MAX, the same for every lane; UINT32_MAX while unknown. */
    uint32_t (*shard)(void *data, struct pr_slice key);
    /* The shard's leader; *ret_term grows with each change. */
    enum ing_note_leader (*leader)(void *data, uint32_t shard, uint64_t *ret_term);
    /* At most ING_NOTE_BATCH of each, borrowed until return. A lost message is not reported. */
    void (*send)(void *data, uint32_t shard, uint64_t term, const struct pr_slice *asked, size_t n_asked,
                 const struct ing_note_item *learned, size_t n_learned);
};

struct ing_note_book;
/* entries_max: keys that it remembers. */
struct ing_note_book *ing_note_book_new(const struct ing_note_ops *ops, void *data, size_t entries_max, uint64_t seed);
/* All asks must be answered or cancelled. */
void ing_note_book_free(struct ing_note_book *b);

/* WAIT: ask->answered will be called. Otherwise the answer is in `ask`, which is free again. */
enum ing_note_state ing_note_ask(struct ing_note_book *b, struct ing_note_ask *ask, struct pr_slice key, pr_mono now);
/* Does nothing if the ask is answered. It must have been passed to ing_note_ask. */
void ing_note_cancel(struct ing_note_book *b, struct ing_note_ask *ask);
/* Copies key and value. lifetime_ms 0: forgets it. */
void ing_note_learn(struct ing_note_book *b, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms, pr_mono now);

/* From a shard's leader. closed: the cluster keeps no notes yet. */
void ing_note_answers(struct ing_note_book *b, uint32_t shard, bool closed, const struct ing_note_item *notes, size_t n, pr_mono now);
/* Sends what was collected. */
void ing_note_flush(struct ing_note_book *b, pr_mono now);
/* Call this several times a second. */
void ing_note_tick(struct ing_note_book *b, pr_mono now);
struct ing_note_counts {
    uint64_t at_once, waited, unanswered;
};
struct ing_note_counts ing_note_book_counts(const struct ing_note_book *b);

#endif
