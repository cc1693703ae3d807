/* One entry for each key that is asked, known or learned lately. Entries with news are in a list per shard until the next
 * flush. If a shard gets another leader, all that waits for it, or was learned in the last seconds, becomes news again. */
#include "common/notes/note_book.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/buf.h"
#include "common/base/lru.h"

enum { EVICT_LOOK = 8 };

struct pr_note_entry {
    struct pr_list of_kept; /* such an entry is pinned */
    struct pr_list news;    /* of its shard */
    struct pr_list learned; /* learned in the last PR_NOTE_RESEND_MS */
    struct pr_list asks;
    uint32_t shard; /* UINT32_MAX: no node has said how many there are */
    bool known;     /* what follows is an answer, or was learned here */
    bool kept, tell; /* the cluster has not confirmed it; it is told next, not asked for */
    struct pr_buf home;
    pr_mono known_at, learned_at;
    uint64_t age_ms, left_ms; /* at known_at */
    struct pr_slice key, value; /* owned */
};

struct shard {
    struct pr_list news;
    uint64_t term; /* of the leader that news went to last */
};

struct pr_note_book {
    const struct pr_note_ops *ops;
    void *data;
    struct pr_note_rules rules;
    pr_mono next_again;
    struct pr_lru entries;
    struct pr_list kept, learned; /* entries */
    struct pr_list waiting, answered; /* asks, oldest first */
    struct shard shards[PR_NOTE_SHARDS_MAX];
    uint64_t with_news; /* one bit per shard */
    struct pr_note_counts counts;
};

static void entry_release(void *entry)
{
    struct pr_note_entry *e = entry;
    pr_list_remove(&e->of_kept);
    pr_list_remove(&e->news);
    pr_list_remove(&e->learned);
    pr_free((char *)(uintptr_t)e->value.ptr);
    pr_buf_fini(&e->home);
}

struct pr_note_book *pr_note_book_new(const struct pr_note_ops *ops, void *data, const struct pr_note_rules *rules, uint64_t seed)
{
    struct pr_note_book *b = pr_new(struct pr_note_book);
    b->ops = ops;
    b->data = data;
    b->rules = *rules;
    pr_lru_init(&b->entries, seed, entry_release);
    pr_list_init(&b->kept);
    pr_list_init(&b->learned);
    pr_list_init(&b->waiting);
    pr_list_init(&b->answered);
    for (size_t i = 0; i < PR_NOTE_SHARDS_MAX; i++)
        pr_list_init(&b->shards[i].news);
    return b;
}

void pr_note_book_free(struct pr_note_book *b)
{
    if (b == NULL)
        return;
    pr_assert(pr_list_empty(&b->waiting) && pr_list_empty(&b->answered));
    pr_lru_clear(&b->entries);
    pr_free(b);
}

struct pr_note_counts pr_note_book_counts(const struct pr_note_book *b) { return b->counts; }

/* ---- entries ---- */

/* Prefers an entry that only repeats what the leader knows to one that may have to be sent again. */
static void make_room(struct pr_note_book *b)
{
    struct pr_note_entry *oldest = NULL;
    unsigned looked = 0;
    if (pr_lru_count(&b->entries) - b->counts.kept < b->rules.entries_max)
        return;
    for (struct pr_note_entry *e = NULL; looked++ < EVICT_LOOK && (e = pr_lru_newer(&b->entries, e)) != NULL;) {
        if (!pr_list_empty(&e->asks) || pr_list_linked(&e->news))
            continue;
        if (oldest == NULL || !pr_list_linked(&e->learned))
            oldest = e;
        if (!pr_list_linked(&e->learned))
            break;
    }
    pr_lru_remove(&b->entries, oldest);
}

static void entry_place(struct pr_note_book *b, struct pr_note_entry *e)
{
    if (e->shard >= PR_NOTE_SHARDS_MAX)
        e->shard = b->ops->shard(b->data, e->home.len > 0 ? pr_buf_slice(&e->home) : e->key);
}

static struct pr_note_entry *entry_get(struct pr_note_book *b, struct pr_slice key)
{
    key = pr_slice_head(key, PR_NOTE_KEY_MAX);
    struct pr_note_entry *e = pr_lru_get(&b->entries, key);
    if (e == NULL) {
        make_room(b);
        e = pr_lru_add(&b->entries, key, sizeof *e);
        e->key = pr_lru_key(e);
        e->shard = UINT32_MAX;
        pr_list_init(&e->of_kept);
        pr_list_init(&e->news);
        pr_list_init(&e->learned);
        pr_list_init(&e->asks);
    }
    entry_place(b, e);
    return e;
}

static void entry_news(struct pr_note_book *b, struct pr_note_entry *e)
{
    if (e->shard >= PR_NOTE_SHARDS_MAX || pr_list_linked(&e->news))
        return;
    pr_list_push_back(&b->shards[e->shard].news, &e->news);
    b->with_news |= UINT64_C(1) << e->shard;
}

static void entry_know(struct pr_note_entry *e, struct pr_slice value, uint64_t age_ms, uint64_t left_ms, pr_mono now)
{
    value = pr_slice_head(value, PR_NOTE_VALUE_MAX);
    pr_free((char *)(uintptr_t)e->value.ptr);
    e->value = pr_slice(value.len == 0 ? NULL : pr_memdup(value.ptr, value.len), value.len);
    e->known = true;
    e->known_at = now;
    e->age_ms = age_ms;
    e->left_ms = left_ms;
}

static void answer_from(struct pr_note_ask *ask, const struct pr_note_entry *e, pr_mono now)
{
    uint64_t since = pr_mono_since(now, e->known_at);
    ask->state = e->left_ms > since ? PR_NOTE_FOUND : PR_NOTE_NONE;
    ask->value = ask->state == PR_NOTE_FOUND ? e->value : PR_SLICE_LIT("");
    ask->age_ms = e->age_ms + since;
    ask->left_ms = e->left_ms - PR_MIN(e->left_ms, since);
}

static void settle(struct pr_note_book *b, struct pr_note_ask *ask, enum pr_note_state state)
{
    b->counts.waited += state != PR_NOTE_UNKNOWN;
    b->counts.unanswered += state == PR_NOTE_UNKNOWN;
    ask->state = state;
    pr_list_remove(&ask->link);
    pr_list_push_back(&b->answered, &ask->link);
}

/* ---- the caller's side ---- */

enum pr_note_state pr_note_ask(struct pr_note_book *b, struct pr_note_ask *ask, struct pr_slice key, pr_mono now)
{
    struct pr_note_entry *e = entry_get(b, key);
    pr_list_init(&ask->link);
    pr_list_init(&ask->of_entry);
    if (e->known && !ask->fresh && pr_mono_since(now, e->known_at) < PR_NOTE_FRESH_MS) {
        b->counts.at_once++;
        answer_from(ask, e, now);
        return ask->state;
    }
    if (b->rules.again_ms == 0 && e->shard >= PR_NOTE_SHARDS_MAX) {
        b->counts.unanswered++;
        return ask->state = PR_NOTE_UNKNOWN;
    }
    if (pr_list_empty(&e->asks))
        entry_news(b, e);
    ask->state = PR_NOTE_WAIT;
    ask->entry = e;
    ask->until = pr_mono_add(now, b->rules.wait_ms);
    pr_list_push_back(&e->asks, &ask->of_entry);
    pr_list_push_back(&b->waiting, &ask->link);
    return PR_NOTE_WAIT;
}

void pr_note_cancel(struct pr_note_book *b, struct pr_note_ask *ask)
{
    (void)b;
    pr_list_remove(&ask->link);
    pr_list_remove(&ask->of_entry);
}

void pr_note_learn(struct pr_note_book *b, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms, pr_mono now)
{
    struct pr_note_entry *e = entry_get(b, key);
    entry_know(e, value, 0, lifetime_ms, now);
    e->learned_at = now;
    pr_list_remove(&e->learned);
    pr_list_push_back(&b->learned, &e->learned);
    entry_news(b, e);
}

bool pr_note_keep(struct pr_note_book *b, struct pr_slice home, const struct pr_note_item *note, pr_mono now)
{
    const struct pr_note_entry *before = pr_lru_peek(&b->entries, pr_slice_head(note->key, PR_NOTE_KEY_MAX));
    if (b->counts.kept >= PR_NOTE_KEPT_MAX && (before == NULL || !before->kept))
        return false;
    struct pr_note_entry *e = entry_get(b, note->key);
    entry_know(e, note->value, note->age_ms, note->left_ms, now);
    e->tell = true;
    if (e->kept)
        return true; /* the new value goes with the next repetition */
    e->kept = true;
    b->counts.kept++;
    pr_lru_pin(e);
    pr_list_push_back(&b->kept, &e->of_kept);
    pr_buf_clear(&e->home);
    pr_buf_add(&e->home, home);
    e->shard = UINT32_MAX;
    entry_place(b, e);
    entry_news(b, e);
    return true;
}

static void unkeep(struct pr_note_book *b, struct pr_note_entry *e)
{
    e->kept = false;
    b->counts.kept--;
    pr_list_remove(&e->of_kept);
    pr_lru_touch(&b->entries, e);
    if (pr_list_empty(&e->asks))
        pr_lru_remove(&b->entries, e);
}

static bool is_stored(const struct pr_note_entry *e, const struct pr_note_item *stored, pr_mono now)
{
    bool later = e->home.len == 0 && stored->age_ms < e->age_ms + pr_mono_since(now, e->known_at);
    return stored->left_ms > 0 && (later || pr_slice_eq(stored->value, e->value));
}

/* ---- answers ---- */

static void tell(struct pr_note_book *b, pr_mono now)
{
    for (struct pr_list *n; (n = pr_list_pop_front(&b->answered)) != NULL;) {
        struct pr_note_ask *ask = pr_list_entry(n, struct pr_note_ask, link);
        if (ask->state != PR_NOTE_UNKNOWN)
            answer_from(ask, ask->entry, now); /* a callback before this one may have learned something else */
        pr_list_remove(&ask->of_entry);
        ask->answered(ask);
    }
}

/* The entry stays until `tell` has ended, because its asks are in its list. */
static void settle_all(struct pr_note_book *b, struct pr_note_entry *e, enum pr_note_state state)
{
    for (struct pr_list *it = e->asks.next; it != &e->asks; it = it->next) {
        struct pr_note_ask *ask = pr_list_entry(it, struct pr_note_ask, of_entry);
        if (ask->state == PR_NOTE_WAIT)
            settle(b, ask, state);
    }
}

void pr_note_answers(struct pr_note_book *b, uint32_t shard, const struct pr_note_item *notes, size_t n, pr_mono now)
{
    for (size_t i = 0; i < n; i++) {
        struct pr_note_entry *e = pr_lru_peek(&b->entries, notes[i].key);
        if (e == NULL || e->shard != shard)
            continue;
        bool stored = e->kept && is_stored(e, &notes[i], now);
        e->tell = e->kept && !stored;
        /* What this lane learned while the answer was on its way is newer. */
        if (!pr_list_linked(&e->learned) && !e->tell)
            entry_know(e, notes[i].value, notes[i].age_ms, notes[i].left_ms, now);
        settle_all(b, e, PR_NOTE_FOUND);
        if (stored)
            unkeep(b, e);
    }
    tell(b, now);
}

/* ---- what goes out ---- */

static void flush_shard(struct pr_note_book *b, uint32_t shard, uint64_t term, pr_mono now)
{
    struct pr_slice asked[PR_NOTE_BATCH];
    struct pr_note_item learned[PR_NOTE_BATCH];
    size_t n_asked = 0, n_learned = 0;
    for (struct pr_list *it; (it = pr_list_pop_front(&b->shards[shard].news)) != NULL;) {
        struct pr_note_entry *e = pr_list_entry(it, struct pr_note_entry, news);
        uint64_t since = pr_mono_since(now, e->known_at);
        if (!pr_list_empty(&e->asks) || (e->kept && !e->tell))
            asked[n_asked++] = e->key;
        if (pr_list_linked(&e->learned) || (e->kept && e->tell))
            learned[n_learned++] =
                (struct pr_note_item){e->key, e->value, e->age_ms + since, e->left_ms - PR_MIN(e->left_ms, since)};
        e->tell = false;
        if (n_asked == PR_NOTE_BATCH || n_learned == PR_NOTE_BATCH) {
            b->ops->send(b->data, shard, term, asked, n_asked, learned, n_learned);
            n_asked = n_learned = 0;
        }
    }
    if (n_asked > 0 || n_learned > 0)
        b->ops->send(b->data, shard, term, asked, n_asked, learned, n_learned);
}

/* A new leader has not heard what the one before was told and asked. */
static void follow(struct pr_note_book *b, uint32_t shard, uint64_t term)
{
    struct pr_list *it, *tmp;
    bool changed = b->shards[shard].term != 0 && b->shards[shard].term != term;
    b->shards[shard].term = term;
    if (!changed)
        return;
    pr_list_foreach(it, tmp, &b->learned) {
        struct pr_note_entry *e = pr_list_entry(it, struct pr_note_entry, learned);
        if (e->shard == shard)
            entry_news(b, e);
    }
    pr_list_foreach(it, tmp, &b->waiting) {
        struct pr_note_entry *e = pr_list_entry(it, struct pr_note_ask, link)->entry;
        if (e->shard == shard)
            entry_news(b, e);
    }
}

void pr_note_flush(struct pr_note_book *b, pr_mono now)
{
    for (uint32_t s = 0; s < PR_NOTE_SHARDS_MAX && b->with_news >> s != 0; s++) {
        uint64_t term;
        if ((b->with_news >> s & 1) == 0 || !b->ops->leader(b->data, s, &term))
            continue;
        follow(b, s, term);
        b->with_news &= ~(UINT64_C(1) << s);
        flush_shard(b, s, term, now);
    }
}

static void repeat(struct pr_note_book *b, pr_mono now)
{
    struct pr_list *it, *tmp;
    b->next_again = pr_mono_add(now, b->rules.again_ms);
    pr_list_foreach(it, tmp, &b->kept) {
        struct pr_note_entry *e = pr_list_entry(it, struct pr_note_entry, of_kept);
        entry_place(b, e);
        if (pr_mono_since(now, e->known_at) < e->left_ms)
            entry_news(b, e);
        else
            unkeep(b, e);
    }
    pr_list_foreach(it, tmp, &b->waiting) {
        struct pr_note_ask *ask = pr_list_entry(it, struct pr_note_ask, link);
        entry_place(b, ask->entry);
        entry_news(b, ask->entry);
    }
}

void pr_note_tick(struct pr_note_book *b, pr_mono now)
{
    if (b->rules.again_ms > 0 && now.ms >= b->next_again.ms)
        repeat(b, now);
    for (struct pr_list *n; (n = pr_list_first(&b->learned)) != NULL;) {
        const struct pr_note_entry *e = pr_list_entry(n, struct pr_note_entry, learned);
        if (pr_mono_since(now, e->learned_at) < PR_NOTE_RESEND_MS)
            break;
        pr_list_remove(n);
    }
    for (struct pr_list *n; (n = pr_list_first(&b->waiting)) != NULL;) {
        struct pr_note_ask *ask = pr_list_entry(n, struct pr_note_ask, link);
        if (ask->until.ms > now.ms)
            break;
        settle(b, ask, PR_NOTE_UNKNOWN);
    }
    tell(b, now);
    for (uint32_t s = 0; s < PR_NOTE_SHARDS_MAX; s++) {
        uint64_t term;
        if (b->shards[s].term != 0 && b->ops->leader(b->data, s, &term))
            follow(b, s, term);
    }
}
