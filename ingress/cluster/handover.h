/* handover.h - tracks messages on their way to the queue: the shard each one goes to, the leader it was sent to, and
 * whether it must be sent again. Pure.
 *
 *   AWAY -> add -> QUEUED (of a shard) or HOMELESS (no shard takes mail now)
 *   QUEUED -> sent -> SENT -> answered: AWAY, or QUEUED again
 *
 * Rules it keeps, whatever arrives:
 *   - a message that may have been stored is sent again to the same shard only, with the same token, because no other
 *     shard could recognise the duplicate; the same holds for one whose body is at the shard already;
 *   - any other message may go to any shard, so a shard without a leader does not stop it;
 *   - a message with an idempotency key goes to the key's owner only, and while the key moves, only after the former
 *     owner has said that it does not have it (common/wire/key_owners.h);
 *   - what was sent to a leader that was replaced, or over a link that was lost, goes to the present one as soon as
 *     there is one;
 *   - a refusal counts only from the node that the message was last sent to; an OK counts whenever it comes.
 *
 * Owns: nothing. Borrows: items, which the caller embeds, until they are AWAY. Thread: one at a time. Reentrancy: plain
 * calls; key_route only answers. */
#ifndef PR_INGRESS_CORE_HANDOVER_H
#define PR_INGRESS_CORE_HANDOVER_H

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/rng.h"
#include "ingress/cluster/shards.h"

enum {
    ING_RESEND_MS = 10000, /* resend after this time without an answer on a working link */
    ING_TRIES = 3,         /* shards that may answer BUSY before the client is refused */
    ING_SLOW_DOWNS = 20,   /* the same for SLOW_DOWN; each costs a tick */
    ING_LOST_MS = 10000,   /* a shard that has no leader for so long, while others take mail, is not waited for */
};

enum ing_item_state { ING_ITEM_AWAY, ING_ITEM_HOMELESS, ING_ITEM_QUEUED, ING_ITEM_SENT };

struct ing_item {
    uint32_t shard; /* ING_NO_SHARD: any will do */
    bool rooted;    /* set by the caller: the message's body is at that shard */
    bool no_mail;   /* set by the caller: it is only an event, so BUSY says nothing about mail */
    bool keyed;     /* set by the caller: it has an idempotency key */
    bool overtakes; /* set by the caller: it goes first, and does not wait for the window */
    uint64_t bytes; /* set by the caller before ing_book_add; counts against the window */
    /* Written by the book only. */
    enum ing_item_state state;
    bool maybe_stored; /* a hand-over may have been committed */
    bool asking;       /* `shard` is the former owner of its key, and gets only the question whether it has the token */
    uint32_t asked;    /* the former owner that has said no, or ING_NO_SHARD */
    uint32_t root;     /* where its body is, if rooted */
    unsigned busy;     /* number of shards that answered BUSY */
    unsigned slowed;   /* number of answers SLOW_DOWN */
    uint32_t node;     /* node it was last sent to */
    pr_mono sent;
    struct pr_list link;
};

struct ing_lane {
    struct pr_list queue, sent; /* items; sent: oldest first */
    uint64_t queue_bytes, sent_bytes;
    uint32_t n;       /* in both lists */
    uint32_t node;    /* node that the messages in `sent` went to */
    uint64_t session; /* session of the link they went over */
    pr_mono alone_since; /* since when it has no leader while others take mail; 0: it is not so */
};

struct ing_key_route {
    uint32_t owner, former; /* equal: nobody has to be asked first */
};

struct ing_book {
    struct ing_key_route (*key_route)(const struct ing_item *it); /* set by the caller if it has keyed items */
    struct ing_shards shards;
    struct ing_lane lanes[ING_SHARDS_MAX];
    uint64_t session[ING_NODES_MAX]; /* of the link to the node; 0: never connected */
    struct pr_list homeless;
    struct ing_picker picker;
    size_t n;
    uint64_t resent; /* hand-overs after the first one, since the start */
};

void ing_book_init(struct ing_book *b, uint64_t seed);
void ing_item_init(struct ing_item *it);

/* --- nodes --- */
/* A link is up (again): messages sent over the previous one may be lost. The node's shard states follow. */
void ing_book_up(struct ing_book *b, uint32_t node);
void ing_book_down(struct ing_book *b, uint32_t node, bool restarted);
void ing_book_say(struct ing_book *b, uint32_t node, const struct ing_word *words, size_t n);
enum ing_intake ing_book_intake(const struct ing_book *b);
/* A shard for a new message of that size, which counts as given to it; or ING_NO_SHARD. */
uint32_t ing_book_pick(struct ing_book *b, uint64_t bytes, pr_mono now);

/* --- items --- */
void ing_book_add(struct ing_book *b, struct ing_item *it, pr_mono now);
void ing_book_remove(struct ing_book *b, struct ing_item *it);
/* The next item to send to the shard's leader; NULL: there is none, the window is full, or the shard has no leader. */
struct ing_item *ing_book_head(const struct ing_book *b, uint32_t shard);
/* It has a key, its shard is the owner, and a former owner has been asked. */
bool ing_book_vouches(const struct ing_book *b, const struct ing_item *it);
/* The caller has sent the head to the leader. */
void ing_book_sent(struct ing_book *b, struct ing_item *it, pr_mono now);
/* The last n items could not be sent after all. */
void ing_book_unsent(struct ing_book *b, uint32_t shard, size_t n);

enum ing_answer {
    ING_ANSWER_OK,
    ING_ANSWER_NOT_LEADER, /* not stored by this hand-over; so are BUSY, FULL and INVALID */
    ING_ANSWER_BUSY,
    ING_ANSWER_FULL,
    ING_ANSWER_UNKNOWN, /* leadership was lost before the result was known */
    ING_ANSWER_INVALID,
    ING_ANSWER_TAKEN, /* the queue has another request's message under this token */
    ING_ANSWER_ELSEWHERE, /* no hand-over was stored there: the shard is closed, or the key is another's */
    ING_ANSWER_NO_DICTIONARY, /* not stored by this hand-over; the caller sends more with the next one */
    ING_ANSWER_OVER_SHARE, /* these three are about its tenant, and say nothing about the shard */
    ING_ANSWER_QUEUE_LIMIT,
    ING_ANSWER_SLOW_DOWN,
};
/* What happens to the item; after all but WAIT it is AWAY. */
enum ing_fate {
    ING_FATE_WAIT, /* it stays in the book, or the answer does not count */
    ING_FATE_STORED,
    ING_FATE_UNAVAILABLE, /* not stored, try again later */
    ING_FATE_FULL,
    ING_FATE_INVALID,
    ING_FATE_TAKEN,
    ING_FATE_UNKNOWN, /* nobody can tell whether it was stored */
    ING_FATE_OVER_SHARE,
    ING_FATE_QUEUE_LIMIT,
};
enum ing_fate ing_book_answer(struct ing_book *b, struct ing_item *it, uint32_t node, uint32_t shard,
                                 enum ing_answer answer, pr_mono now);

/* Call this several times a second: resends what has had no answer for long and finds shards for homeless messages. */
void ing_book_tick(struct ing_book *b, pr_mono now);
/* Takes out a message whose key only a lost shard can answer for; its client may repeat it safely. NULL: there is none. */
struct ing_item *ing_book_give_up(struct ing_book *b, pr_mono now, enum ing_fate *ret_fate);
bool ing_book_is_lost(const struct ing_book *b, uint32_t shard, pr_mono now);

#endif
