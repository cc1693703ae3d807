/* lru.h - a cache that keeps its entries in the order of their last use.
 *
 * An entry is a block of memory that does not move. Nothing is evicted unless the caller asks for it.
 *
 * Owns: the entries and copies of their keys. Thread: one at a time. Errors: none. */
#ifndef PR_BASE_LRU_H
#define PR_BASE_LRU_H

#include "common/base/list.h"
#include "common/base/map.h"

struct pr_lru {
    struct pr_map by_key;
    struct pr_list by_use;
    size_t weight; /* of all entries */
    void (*release)(void *entry);
};

/* release frees what an entry owns, and must not use the cache. It may be NULL. */
void pr_lru_init(struct pr_lru *l, uint64_t seed, void (*release)(void *entry));
/* Frees all memory. The cache stays usable. */
void pr_lru_clear(struct pr_lru *l);

/* Both return NULL for an unknown key. Only `get` counts as a use. */
void *pr_lru_get(struct pr_lru *l, struct pr_slice key);
void *pr_lru_peek(const struct pr_lru *l, struct pr_slice key);
/* Returns a zeroed entry of weight 1, which replaces any with the same key. */
void *pr_lru_add(struct pr_lru *l, struct pr_slice key, size_t size_bytes);
/* NULL is a no-op. */
void pr_lru_remove(struct pr_lru *l, void *entry);
void pr_lru_set_weight(struct pr_lru *l, void *entry, size_t weight);
/* Evicts the oldest entries until the weight fits, but none that is busy. is_busy may be NULL. */
void pr_lru_trim(struct pr_lru *l, size_t weight_max, bool (*is_busy)(const void *entry));

/* A pinned entry is found by its key, but is neither evicted nor iterated over. */
void pr_lru_pin(void *entry);
/* Makes it the newest entry, and unpins it. */
void pr_lru_touch(struct pr_lru *l, void *entry);

/* Iteration starts and ends at NULL. */
void *pr_lru_newer(const struct pr_lru *l, const void *entry);
void *pr_lru_older(const struct pr_lru *l, const void *entry);
static inline void *pr_lru_oldest(const struct pr_lru *l) { return pr_lru_newer(l, NULL); }

struct pr_slice pr_lru_key(const void *entry);
/* The memory of an entry, with its key and links. */
size_t pr_lru_bytes(const void *entry);
static inline size_t pr_lru_count(const struct pr_lru *l) { return pr_map_count(&l->by_key); }

#endif
