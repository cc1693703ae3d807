/* note_book.h - notes: short values by key that all ingress nodes or deliverers share, such as who has passed a test.
 * The schedulers keep them (the leader of the shard a key hashes to, scheduler/storage/queue/apply/fsm_notes.c); each ends by itself.
 * This is the part of one lane: questions under way, answers of the last seconds, and what was learned lately. Pure.
 *
 *   ask   -> a recent answer is known: returned at once
 *         -> otherwise the leader is asked, and the caller waits, at most wait_ms; then the answer is UNKNOWN
 *   learn -> this lane knows it at once, the others after about PR_NOTE_FRESH_MS at most
 *   keep  -> the note is told, asked for, and told again until it comes back. A shard tells deliverers only what it has stored,
 *            so after that it survives the loss of any node
 *
 * What was learned is sent again for some seconds if the shard's leader changes, so a node that fails takes little with it.
 * Two lanes that learn something of one key at the same time do not see each other: the later one counts.
 *
 * Owns: keys, values. Borrows: asks, which the caller embeds, until they are answered or cancelled.
 * Thread: one at a time. Reentrancy: `answered` may call everything but _free; `send` must not call the book. */
#ifndef PR_NOTES_NOTE_BOOK_H
#define PR_NOTES_NOTE_BOOK_H

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/slice.h"

enum {
    PR_NOTE_KEY_MAX = 128, /* longer keys are cut, so put what matters first or use a hash */
    PR_NOTE_VALUE_MAX = 1024,
    PR_NOTE_SHARDS_MAX = 64,
    PR_NOTE_KEPT_MAX = 50000,
    PR_NOTE_FRESH_MS = 10000,  /* an answer may be used again for this time */
    PR_NOTE_RESEND_MS = 10000, /* what was learned is sent to a new leader for this time */
    PR_NOTE_BATCH = 64,
};

enum pr_note_state {
    PR_NOTE_WAIT,
    PR_NOTE_FOUND,
    PR_NOTE_NONE,
    PR_NOTE_UNKNOWN, /* no leader has answered */
};

struct pr_note_entry;
struct pr_note_ask {
    void (*answered)(struct pr_note_ask *ask); /* set these two before the call */
    void *owner;
    bool fresh; /* ask the leader, whatever is known here */
    enum pr_note_state state;
    /* FOUND: */
    struct pr_slice value;     /* borrowed until the next call of the book */
    uint64_t age_ms, left_ms;  /* since it was learned; until it ends */
    /* private */
    struct pr_list link, of_entry;
    struct pr_note_entry *entry;
    pr_mono until;
};

struct pr_note_item {
    struct pr_slice key, value;
    uint64_t age_ms, left_ms; /* left_ms 0: there is none; when sent: forget it */
};
struct pr_note_ops {
    /* The shard that keeps a key: below PR_NOTE_SHARDS_MAX, the same for every lane; UINT32_MAX while unknown. */
    uint32_t (*shard)(void *data, struct pr_slice key);
    /* The shard's leader; *ret_term grows with each change. */
    bool (*leader)(void *data, uint32_t shard, uint64_t *ret_term);
    /* At most PR_NOTE_BATCH of each, borrowed until return. A lost message is not reported. */
    void (*send)(void *data, uint32_t shard, uint64_t term, const struct pr_slice *asked, size_t n_asked,
                 const struct pr_note_item *learned, size_t n_learned);
};

struct pr_note_book;
struct pr_note_rules {
    size_t entries_max; /* keys that it remembers, besides those that are kept */
    uint32_t wait_ms;
    /* Not 0: questions and kept notes are repeated so often, no question is given up early, and a cluster that keeps no notes yet
     * has NONE. 0: pr_note_keep is not used, and such a cluster's answer is UNKNOWN. */
    uint32_t again_ms;
};
struct pr_note_book *pr_note_book_new(const struct pr_note_ops *ops, void *data, const struct pr_note_rules *rules, uint64_t seed);
/* All asks must be answered or cancelled. */
void pr_note_book_free(struct pr_note_book *b);

/* WAIT: ask->answered will be called. Otherwise the answer is in `ask`, which is free again. */
enum pr_note_state pr_note_ask(struct pr_note_book *b, struct pr_note_ask *ask, struct pr_slice key, pr_mono now);
/* Does nothing if the ask is answered. It must have been passed to pr_note_ask. */
void pr_note_cancel(struct pr_note_book *b, struct pr_note_ask *ask);
/* Copies key and value. lifetime_ms 0: forgets it. */
void pr_note_learn(struct pr_note_book *b, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms, pr_mono now);
/* home: chooses the shard; empty: the key does, and other lanes may write it too, in which case the later note counts. False: too many
 * are on their way. */
bool pr_note_keep(struct pr_note_book *b, struct pr_slice home, const struct pr_note_item *note, pr_mono now);

/* From a shard's leader. */
void pr_note_answers(struct pr_note_book *b, uint32_t shard, const struct pr_note_item *notes, size_t n, pr_mono now);
/* Sends what was collected. */
void pr_note_flush(struct pr_note_book *b, pr_mono now);
/* Call this several times a second. */
void pr_note_tick(struct pr_note_book *b, pr_mono now);
struct pr_note_counts {
    uint64_t at_once, waited, unanswered;
    size_t kept; /* notes that the cluster may still lack */
};
struct pr_note_counts pr_note_book_counts(const struct pr_note_book *b);

#endif
