/* rate_book.h - how much one ingress lane may still use of each limit. The counts are kept by the queue nodes (the
 * leader of the shard a name hashes to, scheduler/gate/rate_count.h), so that they hold for all lanes of all ingress nodes
 * together. Pure.
 *
 *   take -> enough is left of what the tally granted: taken at once
 *        -> the tally refused a moment ago: refused at once
 *        -> otherwise the book asks the tally, and the caller waits
 *
 * For a name in frequent use the tally grants more than was asked, and the book asks again before that runs out, so a
 * busy client rarely waits. The book returns what is not used within ING_RATE_LEASE_MS.
 *
 * The bound, for a limit of count per time with a burst: in any time T all lanes together take no more than burst +
 * count * (T + lease). Grants and returns that get lost count as taken. A new tally knows nothing, so every lane at
 * once reports the level it heard last; until all have done so, the tally may grant at most one burst too much.
 *
 * Without an answer within ING_RATE_WAIT_MS the book refuses, if ing_rate_book_refuse is on. Otherwise the lane applies
 * the limit on its own, so each lane may use as much as all together should.
 *
 * Owns: its keys. Borrows: asks, which the caller embeds, until they are decided or cancelled; their rules as long.
 * Thread: one at a time. Reentrancy: `decided` may call ing_rate_take and _cancel; `send` must not. */
#ifndef PR_INGRESS_CORE_RATE_BOOK_H
#define PR_INGRESS_CORE_RATE_BOOK_H

#include "common/base/list.h"
#include "ingress/cluster/rate_rules.h"
#include "ingress/cluster/shards.h"

enum {
    ING_RATE_LEASE_MS = 2000,
    ING_RATE_WAIT_MS = 2000,
    ING_RATE_RETRY_MS = 250,
    ING_RATE_REFUSED_MS = 1000, /* longest time that a refusal is remembered */
    ING_RATE_BATCH = 256,
    ING_RATE_NEEDS_MAX = 2 * (3 * ING_RATE_BY_NR + 2), /* with those of a plan, and each with a reserve */
};

enum ing_rate_verdict {
    ING_RATE_WAIT,
    ING_RATE_OK,
    ING_RATE_REFUSED,    /* ask->by has the rule */
    ING_RATE_UNANSWERED, /* no tally answered, and the book is set to refuse then */
};

struct ing_rate_key;
struct ing_rate_need {
    struct pr_list link; /* of the key's waiters */
    struct ing_rate_ask *ask;
    struct ing_rate_key *key;
    const struct ing_rate_rule *rule;
    uint64_t amount;
    bool look;        /* only check that it is there; nothing is taken */
    bool done, taken; /* taken: to be returned if another need is refused */
    bool near;        /* when it was decided, four fifths of the limit were in use */
    bool begun, follows; /* follows: it begins when the need before it is done */
};
struct ing_rate_ask {
    struct pr_list link;
    void *owner; /* the caller's, and so is: */
    void (*decided)(struct ing_rate_ask *ask);
    pr_mono until;
    enum ing_rate_verdict verdict;
    const struct ing_rate_rule *by;     /* REFUSED: the rule */
    const struct ing_rate_rule *warned; /* a rule in warning mode that would have refused; or NULL */
    unsigned reserve_percent;           /* the needs that are added next leave so much to transactional mail */
    size_t n;
    struct ing_rate_need needs[ING_RATE_NEEDS_MAX];
};

/* One item of a message to a shard's tally: it asks for tokens, returns them, or reports a level. */
struct ing_rate_item {
    struct pr_slice name;
    struct pr_bucket_limit limit;
    uint64_t first, all, ahead; /* as in pr_buckets_take; asks: the tally must answer */
    bool asks;
    uint64_t back, refused;
    uint64_t level; /* 0: nothing is known, or the tally knows it already */
};
struct ing_rate_answer {
    struct pr_slice name;
    uint64_t granted, wait_ms, level;
};

struct ing_rate_ops {
    /* The shard that counts a name: below ING_HOMES_MAX, the same for every lane; UINT32_MAX while unknown. */
    uint32_t (*shard)(void *data, struct pr_slice name);
    /* Whether a node keeps a shard's counts now; *ret_term grows with each change of that node. */
    bool (*tally)(void *data, uint32_t shard, uint64_t *ret_term);
    /* At most ING_RATE_BATCH items, borrowed until return. A lost message is not reported. */
    void (*send)(void *data, uint32_t shard, uint64_t term, pr_mono now, const struct ing_rate_item *items, size_t n);
    void (*decided)(void *data, struct ing_rate_ask *ask);
};

struct ing_rate_counts {
    uint64_t taken, waited; /* asks granted at once, and asks granted after an answer */
    uint64_t refused;
    uint64_t alone; /* needs that no tally answered */
};

struct ing_rate_book;
struct ing_rate_book *ing_rate_book_new(const struct ing_rate_ops *ops, void *data, size_t keys_max, uint64_t seed);
/* All asks must be decided or cancelled. */
void ing_rate_book_free(struct ing_rate_book *b);
/* What to do without an answer: refuse, or apply the limits in this lane alone. */
void ing_rate_book_refuse(struct ing_rate_book *b, bool refuse);

void ing_rate_ask_init(struct ing_rate_ask *ask);
/* Call before ing_rate_take: adds a need for `amount` of what each match limits. look: only check that it is there. */
void ing_rate_need(struct ing_rate_book *b, struct ing_rate_ask *ask, const struct ing_rate_match *matches, size_t n,
                   uint64_t amount, bool look, pr_mono now);
/* Takes everything or nothing. WAIT: the book will call `decided`. */
enum ing_rate_verdict ing_rate_take(struct ing_rate_book *b, struct ing_rate_ask *ask, pr_mono now);
/* The caller no longer waits. Does nothing if the ask is decided. */
void ing_rate_cancel(struct ing_rate_book *b, struct ing_rate_ask *ask);

/* asked: the time that was given to `send` with the question. */
void ing_rate_answered(struct ing_rate_book *b, uint32_t shard, uint64_t term, pr_mono asked,
                       const struct ing_rate_answer *answers, size_t n, pr_mono now);
/* Sends the questions and reports collected so far. */
void ing_rate_flush(struct ing_rate_book *b, pr_mono now);
/* Call this several times a second. */
void ing_rate_tick(struct ing_rate_book *b, pr_mono now);
struct ing_rate_counts ing_rate_book_counts(const struct ing_rate_book *b);

#endif
