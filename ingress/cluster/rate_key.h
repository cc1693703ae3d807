/* rate_key.h - private to the rate book: one name that is counted, with the unused grants of this lane, the last known
 * level, and what to report to the tally.
 *
 * Owns: nothing but itself. Thread: as the book. */
#ifndef PR_INGRESS_CORE_RATE_KEY_H
#define PR_INGRESS_CORE_RATE_KEY_H

#include "common/base/lru.h"
#include "ingress/cluster/rate_book.h"

struct ing_rate_key {
    struct pr_list news;    /* linked: its shard's tally must be told something */
    struct pr_list asked;   /* linked: an answer is due; the longest waiting first */
    struct pr_list leased;  /* linked: tokens; by the time of the last grant */
    struct pr_list waiters; /* needs, in the order they came */
    unsigned refs;          /* needs of undecided asks */
    uint32_t shard;
    struct pr_bucket_limit limit;
    /* Granted and not used. `fresh` is the last grant's part, with its own end; the older part is used first. */
    uint64_t tokens, fresh;
    pr_mono until, fresh_until;
    uint64_t back; /* not used in time, to be returned */
    /* The question under way: */
    pr_mono asked_at;
    uint64_t asked_first, asked_term;
    bool refill;
    bool probe; /* it only tests whether the tally answers */
    pr_mono refill_at; /* earliest time to ask for more */
    /* The last refusal, which holds for this amount and more: */
    pr_mono no_until;
    uint64_t no_amount, refused;
    /* The level as last told, and the term it was told in. */
    uint64_t level, level_term;
    pr_mono level_at;
    /* Use in this second and in the last one. */
    pr_mono second;
    uint64_t use, last_use;
    unsigned takes, last_takes;
};

struct ing_rate_key *ing_rate_key_new(struct pr_lru *keys, struct pr_slice name, uint32_t shard, pr_mono now);
/* No undecided ask may need it. */
void ing_rate_key_release(void *key);
/* Marks expired tokens to be returned. */
void ing_rate_key_expire(struct ing_rate_key *k, pr_mono now);
/* There are none of that kind. */
bool ing_rate_key_is_fresh(const struct ing_rate_key *k, pr_mono now);
void ing_rate_key_spend(struct ing_rate_key *k, uint64_t amount, pr_mono now);
/* Marks all unused tokens to be returned. */
void ing_rate_key_return(struct ing_rate_key *k);
void ing_rate_key_unspend(struct ing_rate_key *k, uint64_t amount);
/* asked: when the question was sent; the lease counts from there. */
void ing_rate_key_granted(struct ing_rate_key *k, uint64_t amount, pr_mono asked, pr_mono now);
bool ing_rate_key_refuses(const struct ing_rate_key *k, uint64_t amount, pr_mono now);
/* True when the book should ask for more before it runs out. */
bool ing_rate_key_runs_low(const struct ing_rate_key *k, pr_mono now);
/* Fills the item to send in this term; false: there is nothing to send. The key treats the item as sent. */
bool ing_rate_key_say(struct ing_rate_key *k, uint64_t term, pr_mono now, struct ing_rate_item *ret);
/* The level it has now, if the tally told one. */
uint64_t ing_rate_key_level(const struct ing_rate_key *k, pr_mono now);

#endif
