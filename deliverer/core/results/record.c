#include "deliverer/core/results/record.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

enum { KEEP_MS = 24 * 3600 * 1000, SAMPLE = 24, RECORD_WEIGHT = 12, ALL_ENTRIES_MAX = 96 * 1024 };

uint64_t dlv_trait_hash(struct pr_slice name)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < name.len; i++)
        hash = pr_hash_u64(hash + (unsigned char)pr_lower(name.ptr[i]) + 1);
    return hash;
}

struct dlv_traits dlv_traits_hash(const struct dlv_trait_names *names)
{
    struct dlv_traits t;
    for (size_t i = 0; i < TRAIT_NR; i++)
        t.of[i] = dlv_trait_hash(names->of[i]);
    return t;
}

void dlv_record_fini(struct dlv_record *r)
{
    for (size_t kind = 0; kind < ENTRY_KIND_NR; kind++)
        pr_free(r->of[kind].items);
    *r = (struct dlv_record){0};
}

static void release(void *record) { dlv_record_fini(record); }

void dlv_records_init(struct pr_lru *records) { pr_lru_init(records, 0, release); }

static void drop(struct dlv_entries *list, struct dlv_entry *e)
{
    pr_assert(e >= list->items && e < list->items + list->n);
    list->n--;
    memmove(e, e + 1, (size_t)(list->items + list->n - e) * sizeof *e);
}

struct dlv_record *dlv_records_open(struct pr_lru *records, const struct dlv_traits *t, pr_mono now)
{
    const struct pr_slice path = pr_slice(&t->of[TRAIT_SOURCE], (TRAIT_NR - TRAIT_SOURCE) * sizeof t->of[0]);
    struct dlv_record *r = pr_lru_get(records, path);
    size_t weight = RECORD_WEIGHT;
    if (r == NULL)
        r = pr_lru_add(records, path, sizeof *r);
    for (struct dlv_entries *list = r->of; list < r->of + ENTRY_KIND_NR; list++) {
        while (list->n > 0 && pr_mono_since(now, list->items[0].last) >= KEEP_MS)
            drop(list, list->items);
        weight += list->n;
    }
    pr_lru_set_weight(records, r, weight);
    pr_lru_trim(records, ALL_ENTRIES_MAX, NULL);
    return r;
}

unsigned dlv_entry_suspects(const struct dlv_entry *e, const struct dlv_traits *t)
{
    unsigned common = 0;
    for (unsigned i = 0; i < TRAIT_NR; i++)
        if (t->of[i] != 0 && t->of[i] == e->traits.of[i])
            common |= TRAIT_BIT(i);
    return common & e->suspects;
}

struct dlv_entry *dlv_record_find(const struct dlv_record *r, enum dlv_entry_kind kind, const struct dlv_traits *t,
                                  uint64_t reply)
{
    DLV_ENTRIES_EACH (e, r->of[kind])
        if (e->reply == reply && memcmp(&e->traits, t, sizeof *t) == 0)
            return e;
    return NULL;
}

/* The oldest failure that enough later ones resemble, so that one busy culprit does not displace the others. */
static struct dlv_entry *least_needed(struct dlv_entries list)
{
    DLV_ENTRIES_EACH (e, list) {
        unsigned alike = 0, groups = e->suspects & TRAITS_OF_GROUPS;
        for (const struct dlv_entry *later = e + 1; later < list.items + list.n; later++)
            alike += e->reply == later->reply && (dlv_entry_suspects(e, &later->traits) & groups) == groups;
        if (alike >= DLV_PAUSE_AFTER)
            return e;
    }
    return list.items;
}

struct dlv_entry *dlv_record_add(struct dlv_record *r, enum dlv_entry_kind kind, const struct dlv_traits *t,
                                 uint64_t reply, pr_mono now)
{
    struct dlv_entries *list = &r->of[kind];
    bool is_sample = kind == ENTRY_DELIVERED || kind == ENTRY_THROTTLED;
    struct dlv_entry *known = is_sample ? NULL : dlv_record_find(r, kind, t, reply);
    struct dlv_entry e = known != NULL ? *known : (struct dlv_entry){*t, reply, .first = now, .suspects = ~0U};
    e.suspects = dlv_entry_suspects(&e, t);
    e.last = now;
    e.attempts++;
    if (known != NULL)
        drop(list, known);
    else if (list->n == (is_sample ? (unsigned)SAMPLE : DLV_ENTRIES_MAX))
        drop(list, is_sample ? list->items : least_needed(*list));
    else
        list->items = pr_realloc(list->items, (list->n + 1) * sizeof e);
    pr_assert(list->n < DLV_ENTRIES_MAX);
    list->items[list->n] = e;
    return &list->items[list->n++];
}

void dlv_record_clear(struct dlv_record *r, enum dlv_entry_kind kind, const struct dlv_traits *success)
{
    DLV_ENTRIES_EACH (e, r->of[kind]) {
        e->suspects &= ~dlv_entry_suspects(e, success);
        e->isolated = true;
    }
}

struct dlv_entries dlv_record_recent(const struct dlv_record *r, enum dlv_entry_kind kind, uint64_t within_ms,
                                     pr_mono now)
{
    struct dlv_entries list = r->of[kind];
    while (list.n > 0 && pr_mono_since(now, list.items[0].last) > within_ms)
        list = (struct dlv_entries){list.items + 1, list.n - 1};
    return list;
}

unsigned dlv_entries_sharing(struct dlv_entries list, const struct dlv_traits *t, enum dlv_trait trait)
{
    unsigned n = 0;
    DLV_ENTRIES_EACH (e, list)
        n += e->traits.of[trait] == t->of[trait];
    return n;
}

void dlv_witnesses_add(struct dlv_witnesses *w, const struct dlv_entry *e)
{
    for (unsigned i = 0; i < w->n; i++)
        if ((dlv_entry_suspects(e, w->traits[i]) & w->apart) != 0)
            return;
    pr_assert(w->n < PR_ARRAY_LEN(w->traits));
    w->traits[w->n++] = &e->traits;
}
