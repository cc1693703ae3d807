#include "common/base/map.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

/* 24 octets, because a queue with a million destinations has several maps of that size. value NULL: never used when key is
 * EMPTY, removed when it is TOMBSTONE. */
struct pr_map_slot {
    uint64_t key;     /* the key itself, or the hash of str */
    struct text *str; /* NULL for integer keys */
    void *value;
};
struct text {
    uint32_t len;
    char bytes[];
};
/* What is looked for. */
struct wanted {
    uint64_t key; /* as in the slot */
    struct pr_slice str;
    bool is_str;
};

enum { EMPTY = 0, TOMBSTONE = 1, CAP_MIN = 16, CAP_SMALL = 1024 };

void pr_map_init(struct pr_map *m, uint64_t seed)
{
    *m = (struct pr_map){NULL, 0, 0, 0, seed};
}

void pr_map_fini(struct pr_map *m)
{
    for (size_t i = 0; i < m->cap; i++)
        if (m->slots[i].value != NULL)
            pr_free(m->slots[i].str);
    pr_free(m->slots);
    pr_map_init(m, m->seed);
}

void pr_map_fini_all(struct pr_map *m)
{
    size_t it = 0;
    for (void *value; (value = pr_map_next(m, &it, NULL)) != NULL;)
        pr_free(value);
    pr_map_fini(m);
}

static size_t home(const struct pr_map *m, uint64_t key, bool is_str)
{
    return (is_str ? key : pr_hash_u64(key)) & (m->cap - 1);
}

static bool same_key(const struct pr_map_slot *s, const struct wanted *w)
{
    if (s->key != w->key || (s->str != NULL) != w->is_str)
        return false;
    return !w->is_str || pr_slice_eq(pr_slice(s->str->bytes, s->str->len), w->str);
}

/* Slot of the key, or the slot where it would go (first tombstone or empty one). */
static struct pr_map_slot *locate(const struct pr_map *m, const struct wanted *w)
{
    struct pr_map_slot *free_slot = NULL;
    for (size_t i = home(m, w->key, w->is_str);; i = (i + 1) & (m->cap - 1)) {
        struct pr_map_slot *s = &m->slots[i];
        if (s->value == NULL) {
            if (free_slot == NULL)
                free_slot = s;
            if (s->key == EMPTY)
                return free_slot;
        } else if (same_key(s, w)) {
            return s;
        }
    }
}

/* Makes the table half full at most, and at least a quarter. */
static void resize(struct pr_map *m)
{
    struct pr_map old = *m;
    m->cap = CAP_MIN;
    while (m->cap < old.count * 2)
        m->cap *= 2;
    m->slots = pr_calloc(m->cap, sizeof *m->slots);
    m->used = m->count;
    for (size_t i = 0; i < old.cap; i++) {
        const struct pr_map_slot *s = &old.slots[i];
        if (s->value == NULL)
            continue;
        size_t at = home(m, s->key, s->str != NULL);
        while (m->slots[at].value != NULL)
            at = (at + 1) & (m->cap - 1);
        m->slots[at] = *s;
    }
    pr_free(old.slots);
}

static struct text *text_new(struct pr_slice s)
{
    pr_assert(s.len < UINT32_MAX);
    struct text *t = pr_malloc(sizeof *t + s.len);
    t->len = (uint32_t)s.len;
    if (s.len > 0)
        memcpy(t->bytes, s.ptr, s.len);
    return t;
}

/* The table also shrinks: what a large mailing has filled is given back with the first key after it. */
static void *map_put(struct pr_map *m, const struct wanted *w, void *value)
{
    pr_assert(value != NULL);
    if ((m->used + 1) * 4 > m->cap * 3 || (m->cap > CAP_SMALL && m->count * 8 < m->cap))
        resize(m);
    struct pr_map_slot *s = locate(m, w);
    void *old = s->value;
    if (old == NULL) {
        if (s->key == EMPTY)
            m->used++;
        m->count++;
        s->key = w->key;
        s->str = w->is_str ? text_new(w->str) : NULL;
    }
    s->value = value;
    return old;
}

static void *get(const struct pr_map *m, const struct wanted *w)
{
    return m->cap == 0 ? NULL : locate(m, w)->value;
}

static void *del(struct pr_map *m, const struct wanted *w)
{
    if (m->cap == 0)
        return NULL;
    struct pr_map_slot *s = locate(m, w);
    void *old = s->value;
    if (old == NULL)
        return NULL;
    pr_free(s->str);
    size_t next = ((size_t)(s - m->slots) + 1) & (m->cap - 1);
    bool at_end = m->slots[next].value == NULL && m->slots[next].key == EMPTY;
    *s = (struct pr_map_slot){at_end ? EMPTY : TOMBSTONE, NULL, NULL};
    if (at_end)
        m->used--;
    m->count--;
    return old;
}

static struct wanted number(uint64_t key) { return (struct wanted){.key = key}; }

static struct wanted string(const struct pr_map *m, struct pr_slice key)
{
    return (struct wanted){.key = pr_hash(key, m->seed), .str = key, .is_str = true};
}

void *pr_map_put(struct pr_map *m, uint64_t key, void *value)
{
    const struct wanted w = number(key);
    return map_put(m, &w, value);
}

void *pr_map_get(const struct pr_map *m, uint64_t key)
{
    const struct wanted w = number(key);
    return get(m, &w);
}

void *pr_map_del(struct pr_map *m, uint64_t key)
{
    const struct wanted w = number(key);
    return del(m, &w);
}

void *pr_map_put_str(struct pr_map *m, struct pr_slice key, void *value)
{
    const struct wanted w = string(m, key);
    return map_put(m, &w, value);
}

void *pr_map_get_str(const struct pr_map *m, struct pr_slice key)
{
    const struct wanted w = string(m, key);
    return get(m, &w);
}

void *pr_map_del_str(struct pr_map *m, struct pr_slice key)
{
    const struct wanted w = string(m, key);
    return del(m, &w);
}

void *pr_map_next(const struct pr_map *m, size_t *it, uint64_t *ret_key)
{
    while (*it < m->cap) {
        const struct pr_map_slot *s = &m->slots[(*it)++];
        if (s->value != NULL) {
            if (ret_key != NULL)
                *ret_key = s->key;
            return s->value;
        }
    }
    return NULL;
}
