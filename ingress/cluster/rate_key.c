#include "ingress/cluster/rate_key.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

enum { SECOND_MS = 1000, BUSY_TAKES = 4 /* takes in a second that justify a grant in advance */ };

struct ing_rate_key *ing_rate_key_new(struct pr_lru *keys, struct pr_slice name, uint32_t shard, pr_mono now)
{
    struct ing_rate_key *k = pr_lru_add(keys, name, sizeof *k);
    k->shard = shard;
    k->second = now;
    pr_list_init(&k->news);
    pr_list_init(&k->asked);
    pr_list_init(&k->leased);
    pr_list_init(&k->waiters);
    return k;
}

void ing_rate_key_release(void *key)
{
    struct ing_rate_key *k = key;
    pr_assert(k->refs == 0 && pr_list_empty(&k->waiters));
    pr_list_remove(&k->news);
    pr_list_remove(&k->asked);
    pr_list_remove(&k->leased);
}

/* ---- what was granted ---- */

void ing_rate_key_expire(struct ing_rate_key *k, pr_mono now)
{
    uint64_t old = k->tokens - k->fresh;
    if (old > 0 && now.ms >= k->until.ms) {
        k->back += old;
        k->tokens = k->fresh;
    }
    if (k->fresh > 0 && now.ms >= k->fresh_until.ms) {
        k->back += k->fresh;
        k->tokens -= k->fresh;
        k->fresh = 0;
    }
}

bool ing_rate_key_is_fresh(const struct ing_rate_key *k, pr_mono now)
{
    return (k->tokens == k->fresh || now.ms < k->until.ms) && (k->fresh == 0 || now.ms < k->fresh_until.ms);
}

static void count_use(struct ing_rate_key *k, uint64_t amount, pr_mono now)
{
    uint64_t age = pr_mono_since(now, k->second);
    if (age >= SECOND_MS) {
        k->last_use = age < 2 * SECOND_MS ? k->use : 0;
        k->last_takes = age < 2 * SECOND_MS ? k->takes : 0;
        k->use = k->takes = 0;
        k->second = now;
    }
    k->use += amount;
    k->takes++;
}

void ing_rate_key_spend(struct ing_rate_key *k, uint64_t amount, pr_mono now)
{
    pr_assert(k->tokens >= amount);
    k->tokens -= amount;
    k->fresh = PR_MIN(k->fresh, k->tokens);
    count_use(k, amount, now);
}

void ing_rate_key_return(struct ing_rate_key *k)
{
    k->back += k->tokens;
    k->tokens = k->fresh = 0;
}

/* Returned tokens join the older part, so they expire no later than before. */
void ing_rate_key_unspend(struct ing_rate_key *k, uint64_t amount)
{
    if (k->tokens == k->fresh)
        k->until = k->fresh_until;
    k->tokens += amount;
}

static uint64_t demand(const struct ing_rate_key *k, pr_mono now)
{
    bool busy = PR_MAX(k->takes, k->last_takes) >= BUSY_TAKES && pr_mono_since(now, k->second) < 2 * SECOND_MS;
    return busy ? PR_MAX(k->use, k->last_use) : 0;
}

void ing_rate_key_granted(struct ing_rate_key *k, uint64_t amount, pr_mono asked, pr_mono now)
{
    /* The lease counts from the question, because the tally has counted the grant since a later time. */
    pr_mono until = pr_mono_add(asked, ING_RATE_LEASE_MS);
    bool wanted = !pr_list_empty(&k->waiters) || demand(k, now) > 0; /* a repeated question is granted twice */
    if (now.ms >= until.ms || !wanted) {
        k->back += amount;
        return;
    }
    if (k->tokens > k->fresh) {
        k->fresh_until = k->fresh == 0 ? until : k->fresh_until; /* with both parts in use the earlier end counts */
        k->fresh += amount;
    } else {
        k->until = k->fresh_until;
        k->fresh = amount;
        k->fresh_until = until;
    }
    k->tokens += amount;
}

bool ing_rate_key_refuses(const struct ing_rate_key *k, uint64_t amount, pr_mono now)
{
    return now.ms < k->no_until.ms && amount >= k->no_amount;
}

bool ing_rate_key_runs_low(const struct ing_rate_key *k, pr_mono now)
{
    return k->tokens < demand(k, now) / 4 && now.ms >= k->refill_at.ms;
}

/* ---- reports to the tally ---- */

uint64_t ing_rate_key_level(const struct ing_rate_key *k, pr_mono now)
{
    if (k->level == 0)
        return 0;
    double drained = (double)pr_mono_since(now, k->level_at) * (double)k->limit.count / (double)k->limit.per_ms;
    return drained >= (double)k->level ? 0 : k->level - (uint64_t)drained;
}

bool ing_rate_key_say(struct ing_rate_key *k, uint64_t term, pr_mono now, struct ing_rate_item *ret)
{
    struct ing_rate_item it = {.name = pr_lru_key(k), .limit = k->limit, .refused = k->refused};
    /* Return only what this leader granted, or what it was told of: it never counted other grants. */
    it.back = k->level_term == term ? k->back : 0;
    it.level = k->level_term == term ? 0 : ing_rate_key_level(k, now);
    if (!pr_list_linked(&k->asked)) {
        const struct pr_list *n;
        for (n = k->waiters.next; n != &k->waiters; n = n->next) {
            uint64_t amount = pr_list_entry(n, const struct ing_rate_need, link)->amount;
            it.first = it.first == 0 ? amount : it.first;
            it.all += amount;
        }
        it.ahead = k->refill || it.first > 0 ? demand(k, now) : 0;
        it.asks = it.first > 0 || it.ahead > 0 || it.level > 0 || k->probe;
    }
    k->back = 0;
    k->refused = 0;
    if (it.asks) {
        k->asked_first = it.first;
        k->asked_at = now;
        k->asked_term = term;
        k->refill = k->probe = false;
    }
    *ret = it;
    return it.asks || it.back > 0 || it.refused > 0;
}
