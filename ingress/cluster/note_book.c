/* One entry for each key that is asked, known or learned lately. Entries with news are in a list per shard until the next
 * flush. If a shard gets another leader, all that waits for it, or was learned in the last seconds, becomes news again. */
#include "ingress/cluster/note_book.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/map.h"

enum { EVICT_LOOK = 8 };

struct ing_note_entry {
    struct pr_list used;    /* all entries, the one used last at the end */
    struct pr_list news;    /* of its shard */
    struct pr_list learned; /* learned in the last ING_NOTE_RESEND_MS */
    struct pr_list asks;
    uint32_t shard; /* UINT32_MAX: no node has said how many there are */
    bool known;     /* what follows is an answer, or was learned here */
    pr_mono known_at, learned_at;
    uint64_t age_ms, left_ms; /* at known_at */
    struct pr_slice key, value; /* owned */
};

struct shard {
    struct pr_list news;
    uint64_t term; /* of the leader that news went to last */
};

struct ing_note_book {
    const struct ing_note_ops *ops;
    void *data;
    size_t entries_max;
    struct pr_map entries;
    struct pr_list used, learned; /* entries */
    struct pr_list waiting, answered; /* asks, oldest first */
    struct shard shards[ING_SHARDS_MAX];
    uint64_t with_news; /* one bit per shard */
    struct ing_note_counts counts;
};

struct ing_note_book *ing_note_book_new(const struct ing_note_ops *ops, void *data, size_t entries_max, uint64_t seed)
{
    struct ing_note_book *b = pr_new(struct ing_note_book);
    b->ops = ops;
    b->data = data;
    b->entries_max = entries_max;
    pr_map_init(&b->entries, seed);
    pr_list_init(&b->used);
    pr_list_init(&b->learned);
    pr_list_init(&b->waiting);
    pr_list_init(&b->answered);
    for (size_t i = 0; i < ING_SHARDS_MAX; i++)
        pr_list_init(&b->shards[i].news);
    return b;
}

static void entry_free(struct ing_note_book *b, struct ing_note_entry *e)
{
    (void)pr_map_del_str(&b->entries, e->key);
    pr_list_remove(&e->used);
    pr_list_remove(&e->news);
    pr_list_remove(&e->learned);
    pr_free((char *)(uintptr_t)e->value.ptr);
    pr_free(e);
}

void ing_note_book_free(struct ing_note_book *b)
{
    if (b == NULL)
        return;
    pr_assert(pr_list_empty(&b->waiting) && pr_list_empty(&b->answered));
    for (struct pr_list *n; (n = pr_list_first(&b->used)) != NULL;)
        entry_free(b, pr_list_entry(n, struct ing_note_entry, used));
    pr_map_fini(&b->entries);
    pr_free(b);
}

struct ing_note_counts ing_note_book_counts(const struct ing_note_book *b) { return b->counts; }

/* ---- entries ---- */

/* Prefers an entry that only repeats what the leader knows to one that may have to be sent again. */
static void make_room(struct ing_note_book *b)
{
    struct pr_list *it, *tmp;
    struct ing_note_entry *oldest = NULL;
    unsigned looked = 0;
    if (pr_map_count(&b->entries) < b->entries_max)
        return;
    pr_list_foreach(it, tmp, &b->used) {
        struct ing_note_entry *e = pr_list_entry(it, struct ing_note_entry, used);
        if (looked++ == EVICT_LOOK)
            break;
        if (!pr_list_empty(&e->asks) || pr_list_linked(&e->news))
            continue;
        if (oldest == NULL || !pr_list_linked(&e->learned))
            oldest = e;
        if (!pr_list_linked(&e->learned))
            break;
    }
    if (oldest != NULL)
        entry_free(b, oldest);
}

static struct ing_note_entry *entry_get(struct ing_note_book *b, struct pr_slice key)
{
    key = pr_slice_head(key, ING_NOTE_KEY_MAX);
    struct ing_note_entry *e = pr_map_get_str(&b->entries, key);
    if (e == NULL) {
        make_room(b);
        e = pr_calloc(1, sizeof *e + key.len);
        memcpy(e + 1, key.ptr, key.len);
        e->key = pr_slice(e + 1, key.len);
        e->shard = b->ops->shard(b->data, key);
        pr_list_init(&e->used);
        pr_list_init(&e->news);
        pr_list_init(&e->learned);
        pr_list_init(&e->asks);
        (void)pr_map_put_str(&b->entries, key, e);
    }
    if (e->shard >= ING_SHARDS_MAX)
        e->shard = b->ops->shard(b->data, key);
    pr_list_remove(&e->used);
    pr_list_push_back(&b->used, &e->used);
    return e;
}

static void entry_news(struct ing_note_book *b, struct ing_note_entry *e)
{
    if (e->shard >= ING_SHARDS_MAX || pr_list_linked(&e->news))
        return;
    pr_list_push_back(&b->shards[e->shard].news, &e->news);
    b->with_news |= UINT64_C(1) << e->shard;
}

static void entry_know(struct ing_note_entry *e, struct pr_slice value, uint64_t age_ms, uint64_t left_ms, pr_mono now)
{
    value = pr_slice_head(value, ING_NOTE_VALUE_MAX);
    pr_free((char *)(uintptr_t)e->value.ptr);
    e->value = pr_slice(value.len == 0 ? NULL : pr_memdup(value.ptr, value.len), value.len);
    e->known = true;
    e->known_at = now;
    e->age_ms = age_ms;
    e->left_ms = left_ms;
}

static void answer_from(struct ing_note_ask *ask, const struct ing_note_entry *e, pr_mono now)
{
    uint64_t since = pr_mono_since(now, e->known_at);
    ask->state = e->left_ms > since ? ING_NOTE_FOUND : ING_NOTE_NONE;
    ask->value = ask->state == ING_NOTE_FOUND ? e->value : PR_SLICE_LIT("");
    ask->age_ms = e->age_ms + since;
    ask->left_ms = e->left_ms - PR_MIN(e->left_ms, since);
}

/* ---- the caller's side ---- */

enum ing_note_state ing_note_ask(struct ing_note_book *b, struct ing_note_ask *ask, struct pr_slice key, pr_mono now)
{
    struct ing_note_entry *e = entry_get(b, key);
    pr_list_init(&ask->link);
    pr_list_init(&ask->of_entry);
    if (e->known && !ask->fresh && pr_mono_since(now, e->known_at) < ING_NOTE_FRESH_MS) {
        b->counts.at_once++;
        answer_from(ask, e, now);
        return ask->state;
    }
    uint64_t term;
    if (e->shard >= ING_SHARDS_MAX || b->ops->leader(b->data, e->shard, &term) == ING_NOTE_LEADER_OLD) {
        b->counts.unanswered++;
        return ask->state = ING_NOTE_UNKNOWN;
    }
    if (pr_list_empty(&e->asks))
        entry_news(b, e);
    ask->state = ING_NOTE_WAIT;
    ask->entry = e;
    ask->until = pr_mono_add(now, ING_NOTE_WAIT_MS);
    pr_list_push_back(&e->asks, &ask->of_entry);
    pr_list_push_back(&b->waiting, &ask->link);
    return ING_NOTE_WAIT;
}

void ing_note_cancel(struct ing_note_book *b, struct ing_note_ask *ask)
{
    (void)b;
    pr_list_remove(&ask->link);
    pr_list_remove(&ask->of_entry);
}

void ing_note_learn(struct ing_note_book *b, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms, pr_mono now)
{
    struct ing_note_entry *e = entry_get(b, key);
    entry_know(e, value, 0, lifetime_ms, now);
    e->learned_at = now;
    pr_list_remove(&e->learned);
    pr_list_push_back(&b->learned, &e->learned);
    entry_news(b, e);
}

/* ---- answers ---- */

static void tell(struct ing_note_book *b, pr_mono now)
{
    for (struct pr_list *n; (n = pr_list_pop_front(&b->answered)) != NULL;) {
        struct ing_note_ask *ask = pr_list_entry(n, struct ing_note_ask, link);
        if (ask->state != ING_NOTE_UNKNOWN)
            answer_from(ask, ask->entry, now); /* a callback before this one may have learned something else */
        pr_list_remove(&ask->of_entry);
        ask->answered(ask);
    }
}

static void settle(struct ing_note_book *b, struct ing_note_ask *ask, enum ing_note_state state)
{
    b->counts.waited += state != ING_NOTE_UNKNOWN;
    b->counts.unanswered += state == ING_NOTE_UNKNOWN;
    ask->state = state;
    pr_list_remove(&ask->link);
    pr_list_push_back(&b->answered, &ask->link);
}

/* The entry stays until `tell` has ended, because its asks are in its list. */
static void settle_all(struct ing_note_book *b, struct ing_note_entry *e, enum ing_note_state state)
{
    for (struct pr_list *it = e->asks.next; it != &e->asks; it = it->next) {
        struct ing_note_ask *ask = pr_list_entry(it, struct ing_note_ask, of_entry);
        if (ask->state == ING_NOTE_WAIT)
            settle(b, ask, state);
    }
}

void ing_note_answers(struct ing_note_book *b, uint32_t shard, bool closed, const struct ing_note_item *notes, size_t n, pr_mono now)
{
    for (size_t i = 0; i < n; i++) {
        struct ing_note_entry *e = pr_map_get_str(&b->entries, notes[i].key);
        if (e == NULL || e->shard != shard)
            continue;
        /* What this lane learned while the answer was on its way is newer. */
        if (!closed && !pr_list_linked(&e->learned))
            entry_know(e, notes[i].value, notes[i].age_ms, notes[i].left_ms, now);
        settle_all(b, e, closed ? ING_NOTE_UNKNOWN : ING_NOTE_FOUND);
    }
    tell(b, now);
}

/* ---- what goes out ---- */

static void flush_shard(struct ing_note_book *b, uint32_t shard, uint64_t term, pr_mono now)
{
    struct pr_slice asked[ING_NOTE_BATCH];
    struct ing_note_item learned[ING_NOTE_BATCH];
    size_t n_asked = 0, n_learned = 0;
    for (struct pr_list *it; (it = pr_list_pop_front(&b->shards[shard].news)) != NULL;) {
        const struct ing_note_entry *e = pr_list_entry(it, struct ing_note_entry, news);
        uint64_t since = pr_mono_since(now, e->known_at);
        if (!pr_list_empty(&e->asks))
            asked[n_asked++] = e->key;
        if (pr_list_linked(&e->learned))
            learned[n_learned++] =
                (struct ing_note_item){e->key, e->value, e->age_ms + since, e->left_ms - PR_MIN(e->left_ms, since)};
        if (n_asked == ING_NOTE_BATCH || n_learned == ING_NOTE_BATCH) {
            b->ops->send(b->data, shard, term, asked, n_asked, learned, n_learned);
            n_asked = n_learned = 0;
        }
    }
    if (n_asked > 0 || n_learned > 0)
        b->ops->send(b->data, shard, term, asked, n_asked, learned, n_learned);
}

/* A new leader has not heard what the one before was told and asked. */
static void follow(struct ing_note_book *b, uint32_t shard, uint64_t term)
{
    struct pr_list *it, *tmp;
    bool changed = b->shards[shard].term != 0 && b->shards[shard].term != term;
    b->shards[shard].term = term;
    if (!changed)
        return;
    pr_list_foreach(it, tmp, &b->learned) {
        struct ing_note_entry *e = pr_list_entry(it, struct ing_note_entry, learned);
        if (e->shard == shard)
            entry_news(b, e);
    }
    pr_list_foreach(it, tmp, &b->waiting) {
        struct ing_note_entry *e = pr_list_entry(it, struct ing_note_ask, link)->entry;
        if (e->shard == shard)
            entry_news(b, e);
    }
}

void ing_note_flush(struct ing_note_book *b, pr_mono now)
{
    for (uint32_t s = 0; s < ING_SHARDS_MAX && b->with_news >> s != 0; s++) {
        uint64_t term;
        if ((b->with_news >> s & 1) == 0 || b->ops->leader(b->data, s, &term) != ING_NOTE_LEADER_OK)
            continue;
        follow(b, s, term);
        b->with_news &= ~(UINT64_C(1) << s);
        flush_shard(b, s, term, now);
    }
}

void ing_note_tick(struct ing_note_book *b, pr_mono now)
{
    for (struct pr_list *n; (n = pr_list_first(&b->learned)) != NULL;) {
        const struct ing_note_entry *e = pr_list_entry(n, struct ing_note_entry, learned);
        if (pr_mono_since(now, e->learned_at) < ING_NOTE_RESEND_MS)
            break;
        pr_list_remove(n);
    }
    for (struct pr_list *n; (n = pr_list_first(&b->waiting)) != NULL;) {
        struct ing_note_ask *ask = pr_list_entry(n, struct ing_note_ask, link);
        if (ask->until.ms > now.ms)
            break;
        settle(b, ask, ING_NOTE_UNKNOWN);
    }
    tell(b, now);
    for (uint32_t s = 0; s < ING_SHARDS_MAX; s++) {
        uint64_t term;
        if (b->shards[s].term != 0 && b->ops->leader(b->data, s, &term) == ING_NOTE_LEADER_OK)
            follow(b, s, term);
    }
}
