/* How an ask is decided: the book tries its needs in order. If there is enough for all, it answers OK at once.
 * Otherwise each need that lacks something waits at its key. When the tally grants more (rate_key.c), the waiters are
 * served in the order they came. When the tally refuses, the first waiter is refused, with all that want at least as
 * much. An ask is granted when its last need is served, and refused with the first refusal.
 *
 * The book calls `decided` only after it has finished with its lists, because the caller may ask again from inside it. */
#include "ingress/cluster/rate_book.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/lru.h"
#include "common/base/shares/fair.h"
#include "ingress/cluster/rate_key.h"

enum {
    OWN_KEYS = 16384,
    EVICT_LOOK = 8,
    REFILL_PAUSE_MS = 100,
    REFUSED_MIN_MS = 5, /* shortest time between questions about a refused name */
};

struct shard {
    struct pr_list news; /* keys with something to report */
    uint64_t term;       /* the tally of this term has been told what this lane knows */
    bool silent;         /* the tally left a question unanswered and has sent nothing since */
};

struct ing_rate_book {
    const struct ing_rate_ops *ops;
    void *data;
    size_t keys_max;
    uint64_t seed;
    bool refuse;
    struct pr_lru keys;
    struct pr_list asked, leased;       /* keys */
    struct pr_list waiting, decided;    /* asks */
    struct shard shards[ING_HOMES_MAX];
    uint64_t with_news; /* one bit per shard */
    struct pr_buckets *own; /* counts kept here while no tally answers; NULL until needed */
    struct ing_rate_counts counts;
};

struct ing_rate_book *ing_rate_book_new(const struct ing_rate_ops *ops, void *data, size_t keys_max, uint64_t seed)
{
    struct ing_rate_book *b = pr_new(struct ing_rate_book);
    *b = (struct ing_rate_book){.ops = ops, .data = data, .keys_max = keys_max, .seed = seed};
    pr_lru_init(&b->keys, seed, ing_rate_key_release);
    pr_list_init(&b->asked);
    pr_list_init(&b->leased);
    pr_list_init(&b->waiting);
    pr_list_init(&b->decided);
    for (size_t i = 0; i < ING_HOMES_MAX; i++)
        pr_list_init(&b->shards[i].news);
    return b;
}

void ing_rate_book_free(struct ing_rate_book *b)
{
    if (b == NULL)
        return;
    pr_assert(pr_list_empty(&b->waiting) && pr_list_empty(&b->decided));
    pr_lru_clear(&b->keys);
    pr_buckets_free(b->own);
    pr_free(b);
}

void ing_rate_book_refuse(struct ing_rate_book *b, bool refuse)
{
    b->refuse = refuse;
}

struct ing_rate_counts ing_rate_book_counts(const struct ing_rate_book *b)
{
    return b->counts;
}

/* ---- keys ---- */

static void make_room(struct ing_rate_book *b)
{
    unsigned looked = 0;
    for (struct ing_rate_key *k = pr_lru_oldest(&b->keys), *next; k != NULL; k = next) {
        next = pr_lru_newer(&b->keys, k);
        if (pr_lru_count(&b->keys) < b->keys_max || looked++ == EVICT_LOOK)
            return;
        if (k->refs == 0)
            pr_lru_remove(&b->keys, k);
    }
}

static struct ing_rate_key *key_get(struct ing_rate_book *b, struct pr_slice name, pr_mono now)
{
    struct ing_rate_key *k = pr_lru_get(&b->keys, name);
    if (k == NULL) {
        make_room(b);
        k = ing_rate_key_new(&b->keys, name, b->ops->shard(b->data, name), now);
    } else if (k->shard == UINT32_MAX) {
        k->shard = b->ops->shard(b->data, name);
    }
    return k;
}

static void key_news(struct ing_rate_book *b, struct ing_rate_key *k)
{
    if (k->shard >= ING_HOMES_MAX || pr_list_linked(&k->news))
        return;
    pr_list_push_back(&b->shards[k->shard].news, &k->news);
    b->with_news |= UINT64_C(1) << k->shard;
}

static void key_used(struct ing_rate_book *b, struct ing_rate_key *k, pr_mono now)
{
    if (!ing_rate_key_runs_low(k, now) || pr_list_linked(&k->asked))
        return;
    k->refill = true;
    key_news(b, k);
}

/* ---- decisions ---- */

static void key_unspend(struct ing_rate_book *b, struct ing_rate_key *k, uint64_t amount)
{
    ing_rate_key_unspend(k, amount);
    if (!pr_list_linked(&k->leased))
        pr_list_push_back(&b->leased, &k->leased);
}

static void decide(struct ing_rate_book *b, struct ing_rate_ask *ask, enum ing_rate_verdict verdict)
{
    for (size_t i = 0; i < ask->n; i++) {
        struct ing_rate_need *need = &ask->needs[i];
        pr_list_remove(&need->link);
        if (verdict != ING_RATE_OK && need->taken)
            key_unspend(b, need->key, need->amount);
        if (verdict != ING_RATE_OK && need->taken && need->amount > 1) { /* other lanes would miss so much */
            ing_rate_key_return(need->key);
            key_news(b, need->key);
        }
        need->near = need->key->level >= need->key->tokens + need->key->limit.burst - need->key->limit.burst / 5;
        need->key->refs--;
    }
    b->counts.refused += verdict == ING_RATE_REFUSED;
    ask->verdict = verdict;
    if (!pr_list_linked(&ask->link))
        return; /* ing_rate_take returns it */
    b->counts.waited += verdict == ING_RATE_OK;
    pr_list_remove(&ask->link);
    pr_list_push_back(&b->decided, &ask->link);
}

static void tell(struct ing_rate_book *b)
{
    for (struct pr_list *n; (n = pr_list_pop_front(&b->decided)) != NULL;)
        b->ops->decided(b->data, pr_list_entry(n, struct ing_rate_ask, link));
}

static bool all_done(const struct ing_rate_ask *ask)
{
    for (size_t i = 0; i < ask->n; i++)
        if (!ask->needs[i].done)
            return false;
    return true;
}

static void need_done(struct ing_rate_book *b, struct ing_rate_need *need)
{
    need->done = true;
    pr_list_remove(&need->link);
    if (need->ask->verdict == ING_RATE_WAIT && pr_list_linked(&need->ask->link) && all_done(need->ask))
        decide(b, need->ask, ING_RATE_OK);
}

static void need_take(struct ing_rate_book *b, struct ing_rate_need *need, pr_mono now)
{
    if (!need->look) {
        ing_rate_key_spend(need->key, need->amount, now);
        need->taken = true;
        key_used(b, need->key, now);
    }
    need_done(b, need);
}

static void need_refuse(struct ing_rate_book *b, struct ing_rate_need *need)
{
    if (need->rule->warn_only) {
        need->ask->warned = need->rule;
        need_done(b, need);
        return;
    }
    need->ask->by = need->rule;
    decide(b, need->ask, ING_RATE_REFUSED);
}

/* No tally answers for this need. */
static void need_alone(struct ing_rate_book *b, struct ing_rate_need *need, bool refuse, pr_mono now)
{
    const struct ing_rate_key *k = need->key;
    uint64_t wait;
    b->counts.alone++;
    if (refuse && !need->rule->warn_only) {
        decide(b, need->ask, ING_RATE_UNANSWERED);
        return;
    }
    if (b->own == NULL)
        b->own = pr_buckets_new(OWN_KEYS, b->seed);
    if (need->rule->resumes)
        pr_buckets_raise(b->own, now, pr_lru_key(k), &k->limit, ing_rate_key_level(k, now));
    if (pr_buckets_take(b->own, now, pr_lru_key(k), &k->limit, need->amount, need->amount, 0, &wait) == 0) {
        need_refuse(b, need);
        return;
    }
    if (need->look)
        pr_buckets_give(b->own, now, pr_lru_key(k), need->amount);
    need_done(b, need);
}

/* ---- asking ---- */

void ing_rate_ask_init(struct ing_rate_ask *ask)
{
    ask->n = 0;
    ask->reserve_percent = 0;
    ask->verdict = ING_RATE_WAIT;
    ask->by = ask->warned = NULL;
    pr_list_init(&ask->link);
}

static struct ing_rate_key *add_need(struct ing_rate_book *b, struct ing_rate_ask *ask, struct ing_rate_match match,
                                     uint64_t amount, bool look, pr_mono now)
{
    pr_assert(ask->n < ING_RATE_NEEDS_MAX && amount > 0);
    struct ing_rate_need *need = &ask->needs[ask->n++];
    *need = (struct ing_rate_need){.ask = ask, .rule = match.rule, .amount = amount, .look = look};
    pr_list_init(&need->link);
    need->key = key_get(b, match.name, now);
    need->key->limit = need->rule->limit;
    need->key->refs++;
    return need->key;
}

/* Mail that must leave a reserve is also counted against a smaller limit. Returns the burst of that limit. */
static uint64_t add_unreserved(struct ing_rate_book *b, struct ing_rate_ask *ask, struct ing_rate_match match,
                               uint64_t amount, bool look, pr_mono now)
{
    struct pr_buf name = {0};
    size_t last_word = pr_slice_rfind(match.name, ' ') + 1;
    pr_buf_add(&name, pr_slice_head(match.name, last_word));
    pr_buf_str(&name, "non-transactional ");
    pr_buf_add(&name, pr_slice_from(match.name, last_word));
    match.name = pr_buf_slice(&name);
    struct pr_bucket_limit *limit = &add_need(b, ask, match, amount, look, now)->limit;
    limit->count = pr_fair_unreserved(limit->count, ask->reserve_percent);
    limit->burst = pr_fair_unreserved(limit->burst, ask->reserve_percent);
    pr_buf_fini(&name);
    return limit->burst;
}

/* An oversized request passes an empty bucket. It overdraws only the smaller one, so the reserve remains. */
void ing_rate_need(struct ing_rate_book *b, struct ing_rate_ask *ask, const struct ing_rate_match *matches, size_t n,
                   uint64_t amount, bool look, pr_mono now)
{
    for (size_t i = 0; i < n; i++) {
        uint64_t most = ask->reserve_percent == 0 ? amount : add_unreserved(b, ask, matches[i], amount, look, now);
        (void)add_need(b, ask, matches[i], PR_MIN(amount, most), look, now);
        ask->needs[ask->n - 1].follows = ask->reserve_percent > 0; /* or refused mail would lease the reserve */
    }
}

static void need_begin(struct ing_rate_book *b, struct ing_rate_need *need, pr_mono now)
{
    struct ing_rate_key *k = need->key;
    need->begun = true;
    ing_rate_key_expire(k, now);
    if (pr_list_empty(&k->waiters) && k->tokens >= need->amount) {
        need_take(b, need, now);
    } else if (ing_rate_key_refuses(k, need->amount, now)) {
        k->refused++;
        key_news(b, k);
        need_refuse(b, need);
    } else {
        /* What this lane holds counts as used, and may be the only reason why this does not fit. */
        if (pr_list_empty(&k->waiters))
            ing_rate_key_return(k);
        pr_list_push_back(&k->waiters, &need->link);
        bool has_shard = k->shard < ING_HOMES_MAX;
        k->probe = has_shard && b->shards[k->shard].silent;
        key_news(b, k);
        if (!has_shard || b->shards[k->shard].silent)
            need_alone(b, need, b->refuse && has_shard, now);
    }
}

static void begin_needs(struct ing_rate_book *b, struct ing_rate_ask *ask, pr_mono now)
{
    for (size_t i = 0; i < ask->n && ask->verdict == ING_RATE_WAIT; i++)
        if (!ask->needs[i].begun && (!ask->needs[i].follows || ask->needs[i - 1].done))
            need_begin(b, &ask->needs[i], now);
}


enum ing_rate_verdict ing_rate_take(struct ing_rate_book *b, struct ing_rate_ask *ask, pr_mono now)
{
    pr_assert(!pr_list_linked(&ask->link));
    begin_needs(b, ask, now);
    if (ask->verdict != ING_RATE_WAIT)
        return ask->verdict;
    if (all_done(ask)) {
        b->counts.taken++;
        decide(b, ask, ING_RATE_OK);
        return ING_RATE_OK;
    }
    ask->until = pr_mono_add(now, ING_RATE_WAIT_MS);
    pr_list_push_back(&b->waiting, &ask->link);
    return ING_RATE_WAIT;
}

void ing_rate_cancel(struct ing_rate_book *b, struct ing_rate_ask *ask)
{
    if (!pr_list_linked(&ask->link))
        return;
    if (ask->verdict == ING_RATE_WAIT)
        decide(b, ask, ING_RATE_UNANSWERED);
    pr_list_remove(&ask->link);
}

/* ---- answers ---- */

static void serve(struct ing_rate_book *b, struct ing_rate_key *k, pr_mono now)
{
    for (struct pr_list *n; (n = pr_list_first(&k->waiters)) != NULL;) {
        struct ing_rate_need *need = pr_list_entry(n, struct ing_rate_need, link);
        if (k->tokens < need->amount)
            break;
        need_take(b, need, now);
    }
    if (!pr_list_empty(&k->waiters))
        key_news(b, k);
}

static void refuse_waiters(struct ing_rate_book *b, struct ing_rate_key *k)
{
    struct pr_list *it = k->waiters.next;
    while (it != &k->waiters) {
        struct ing_rate_need *need = pr_list_entry(it, struct ing_rate_need, link);
        if (need->amount < k->no_amount) {
            it = it->next;
            continue;
        }
        need_refuse(b, need);
        it = k->waiters.next; /* a refused ask removes its other needs from the list */
    }
}

static void take_answer(struct ing_rate_book *b, struct ing_rate_key *k, uint64_t term, pr_mono asked,
                        const struct ing_rate_answer *a, pr_mono now)
{
    bool current = asked.ms >= k->asked_at.ms;
    if (current)
        pr_list_remove(&k->asked);
    if (term >= k->level_term) {
        k->level = a->level;
        k->level_at = now;
        k->level_term = term;
    }
    ing_rate_key_expire(k, now);
    if (a->granted > 0) {
        ing_rate_key_granted(k, a->granted, asked, now);
        pr_list_remove(&k->leased);
        pr_list_push_back(&b->leased, &k->leased);
        k->no_until = (pr_mono){0};
    } else {
        k->refill_at = pr_mono_add(now, REFILL_PAUSE_MS);
    }
    if (a->granted == 0 && current && k->asked_first > 0 && !pr_list_empty(&k->waiters)) {
        k->no_amount = k->asked_first;
        uint64_t wait = PR_MAX(a->wait_ms, (uint64_t)REFUSED_MIN_MS);
        k->no_until = pr_mono_add(now, PR_MIN(wait, (uint64_t)ING_RATE_REFUSED_MS));
        refuse_waiters(b, k);
    }
    serve(b, k, now);
    if (k->back > 0)
        key_news(b, k);
}

void ing_rate_answered(struct ing_rate_book *b, uint32_t shard, uint64_t term, pr_mono asked,
                       const struct ing_rate_answer *answers, size_t n, pr_mono now)
{
    if (shard >= ING_HOMES_MAX)
        return;
    b->shards[shard].silent = false;
    for (size_t i = 0; i < n; i++) {
        struct ing_rate_key *k = pr_lru_peek(&b->keys, answers[i].name);
        if (k != NULL && k->shard == shard)
            take_answer(b, k, term, asked, &answers[i], now);
    }
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &b->waiting)
        begin_needs(b, pr_list_entry(it, struct ing_rate_ask, link), now);
    tell(b);
}

/* ---- what goes out ---- */

static void flush_shard(struct ing_rate_book *b, uint32_t shard, pr_mono now)
{
    struct ing_rate_item items[ING_RATE_BATCH];
    struct pr_list *news = &b->shards[shard].news;
    uint64_t term;
    size_t n = 0;
    if (!b->ops->tally(b->data, shard, &term))
        return;
    b->with_news &= ~(UINT64_C(1) << shard);
    for (struct pr_list *it; (it = pr_list_pop_front(news)) != NULL;) {
        struct ing_rate_key *k = pr_list_entry(it, struct ing_rate_key, news);
        if (!ing_rate_key_say(k, term, now, &items[n]))
            continue;
        if (items[n].asks)
            pr_list_push_back(&b->asked, &k->asked);
        if (++n == ING_RATE_BATCH) {
            b->ops->send(b->data, shard, term, now, items, n);
            n = 0;
        }
    }
    if (n > 0)
        b->ops->send(b->data, shard, term, now, items, n);
}

void ing_rate_flush(struct ing_rate_book *b, pr_mono now)
{
    for (uint32_t s = 0; s < ING_HOMES_MAX && b->with_news >> s != 0; s++)
        if ((b->with_news >> s & 1) != 0)
            flush_shard(b, s, now);
}

/* ---- time ---- */

/* A new leader keeps the counts: tell it what its predecessor told this lane. */
static void greet_tallies(struct ing_rate_book *b, pr_mono now)
{
    bool fresh[ING_HOMES_MAX] = {false}, any = false;
    uint64_t term;
    for (uint32_t s = 0; s < ING_HOMES_MAX; s++) {
        if (!b->ops->tally(b->data, s, &term) || term == b->shards[s].term)
            continue;
        any = fresh[s] = true;
        b->shards[s].term = term;
    }
    if (!any)
        return;
    for (struct ing_rate_key *k = NULL; (k = pr_lru_newer(&b->keys, k)) != NULL;) {
        if (k->shard >= ING_HOMES_MAX || !fresh[k->shard])
            continue;
        if (k->asked_term != b->shards[k->shard].term)
            pr_list_remove(&k->asked); /* no answer will come */
        if (!pr_list_empty(&k->waiters) || ing_rate_key_level(k, now) > 0)
            key_news(b, k);
    }
}

static void ask_again(struct ing_rate_book *b, pr_mono now)
{
    for (struct pr_list *n; (n = pr_list_first(&b->asked)) != NULL;) {
        struct ing_rate_key *k = pr_list_entry(n, struct ing_rate_key, asked);
        if (pr_mono_since(now, k->asked_at) < ING_RATE_RETRY_MS)
            return;
        pr_list_remove(&k->asked);
        k->probe = b->shards[k->shard].silent;
        if (k->probe || !pr_list_empty(&k->waiters) || k->level_term != b->shards[k->shard].term)
            key_news(b, k);
    }
}

static void return_leases(struct ing_rate_book *b, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &b->leased) {
        struct ing_rate_key *k = pr_list_entry(it, struct ing_rate_key, leased);
        if (k->tokens > 0 && ing_rate_key_is_fresh(k, now))
            break;
        ing_rate_key_expire(k, now);
        if (k->tokens == 0)
            pr_list_remove(&k->leased);
        if (k->back > 0)
            key_news(b, k);
    }
}

static void give_up(struct ing_rate_book *b, pr_mono now)
{
    for (struct pr_list *n; (n = pr_list_first(&b->waiting)) != NULL;) {
        struct ing_rate_ask *ask = pr_list_entry(n, struct ing_rate_ask, link);
        if (now.ms < ask->until.ms)
            break;
        for (size_t i = 0; i < ask->n && ask->verdict == ING_RATE_WAIT; i++) {
            if (ask->needs[i].done)
                continue;
            if (ask->needs[i].begun)
                b->shards[ask->needs[i].key->shard].silent = true;
            need_alone(b, &ask->needs[i], b->refuse, now);
        }
    }
}

void ing_rate_tick(struct ing_rate_book *b, pr_mono now)
{
    greet_tallies(b, now);
    ask_again(b, now);
    return_leases(b, now);
    give_up(b, now);
    tell(b);
    ing_rate_flush(b, now);
}
