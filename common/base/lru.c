#include "common/base/lru.h"

#include "common/base/assert.h"

/* The entry follows it, and then the key. */
struct head {
    _Alignas(max_align_t) struct pr_list link; /* oldest first; unlinked while it is pinned */
    size_t weight;
    uint32_t size_bytes, key_len;
};

static struct head *head_of(const void *entry) { return (struct head *)(uintptr_t)entry - 1; }

static void *entry_at(const struct pr_lru *l, struct pr_list *link)
{
    return link == &l->by_use ? NULL : pr_list_entry(link, struct head, link) + 1;
}

void pr_lru_init(struct pr_lru *l, uint64_t seed, void (*release)(void *entry))
{
    *l = (struct pr_lru){.release = release};
    pr_map_init(&l->by_key, seed);
    pr_list_init(&l->by_use);
}

void pr_lru_clear(struct pr_lru *l)
{
    size_t it = 0;
    for (void *entry; (entry = pr_map_next(&l->by_key, &it, NULL)) != NULL;)
        pr_lru_remove(l, entry);
    pr_map_fini(&l->by_key);
}

void *pr_lru_get(struct pr_lru *l, struct pr_slice key)
{
    void *entry = pr_lru_peek(l, key);
    if (entry != NULL && pr_list_linked(&head_of(entry)->link))
        pr_lru_touch(l, entry);
    return entry;
}

void *pr_lru_peek(const struct pr_lru *l, struct pr_slice key) { return pr_map_get_str(&l->by_key, key); }

static void destroy(struct pr_lru *l, void *entry)
{
    struct head *h = head_of(entry);
    pr_list_remove(&h->link);
    l->weight -= h->weight;
    if (l->release != NULL)
        l->release(entry);
    pr_free(h);
}

void *pr_lru_add(struct pr_lru *l, struct pr_slice key, size_t size_bytes)
{
    pr_assert(size_bytes < UINT32_MAX && key.len < UINT32_MAX);
    struct head *h = pr_calloc(1, sizeof *h + size_bytes + key.len);
    *h = (struct head){.weight = 1, .size_bytes = (uint32_t)size_bytes, .key_len = (uint32_t)key.len};
    if (key.len > 0)
        memcpy((char *)(h + 1) + size_bytes, key.ptr, key.len);
    pr_list_push_back(&l->by_use, &h->link);
    l->weight++;
    void *replaced = pr_map_put_str(&l->by_key, key, h + 1);
    if (replaced != NULL)
        destroy(l, replaced);
    return h + 1;
}

void pr_lru_remove(struct pr_lru *l, void *entry)
{
    if (entry == NULL)
        return;
    (void)pr_map_del_str(&l->by_key, pr_lru_key(entry));
    destroy(l, entry);
}

void pr_lru_set_weight(struct pr_lru *l, void *entry, size_t weight)
{
    l->weight = l->weight - head_of(entry)->weight + weight;
    head_of(entry)->weight = weight;
}

void pr_lru_trim(struct pr_lru *l, size_t weight_max, bool (*is_busy)(const void *entry))
{
    for (void *entry = pr_lru_oldest(l), *next; entry != NULL && l->weight > weight_max; entry = next) {
        next = pr_lru_newer(l, entry);
        if (is_busy == NULL || !is_busy(entry))
            pr_lru_remove(l, entry);
    }
}

void pr_lru_pin(void *entry) { pr_list_remove(&head_of(entry)->link); }

void pr_lru_touch(struct pr_lru *l, void *entry)
{
    pr_list_remove(&head_of(entry)->link);
    pr_list_push_back(&l->by_use, &head_of(entry)->link);
}

void *pr_lru_newer(const struct pr_lru *l, const void *entry)
{
    return entry_at(l, entry == NULL ? l->by_use.next : head_of(entry)->link.next);
}

void *pr_lru_older(const struct pr_lru *l, const void *entry)
{
    return entry_at(l, entry == NULL ? l->by_use.prev : head_of(entry)->link.prev);
}

struct pr_slice pr_lru_key(const void *entry)
{
    return pr_slice((const char *)entry + head_of(entry)->size_bytes, head_of(entry)->key_len);
}

size_t pr_lru_bytes(const void *entry)
{
    const struct head *h = head_of(entry);
    return sizeof *h + h->size_bytes + 2 * (size_t)h->key_len; /* the map has a copy of the key */
}
