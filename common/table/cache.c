#include "common/table/cache.h"

#include "common/base/alloc.h"

struct cached {
    uint64_t until_ms;
    bool found;
    size_t value_len;
    char value[];
};

void pr_table_cache_init(struct table_cache *c, size_t entries_max, uint64_t ttl_ms, uint64_t negative_ttl_ms,
                         uint64_t seed)
{
    *c = (struct table_cache){.entries_max = entries_max, .ttl_ms = ttl_ms, .negative_ttl_ms = negative_ttl_ms};
    pr_lru_init(&c->entries, seed, NULL);
}

void pr_table_cache_clear(struct table_cache *c)
{
    pr_lru_clear(&c->entries);
}

bool pr_table_cache_get(struct table_cache *c, struct pr_slice key, uint64_t now_ms, bool *ret_found,
                        struct pr_slice *ret_value)
{
    struct cached *e = pr_lru_get(&c->entries, key);
    if (e == NULL || e->until_ms <= now_ms) {
        pr_lru_remove(&c->entries, e);
        return false;
    }
    *ret_found = e->found;
    *ret_value = pr_slice(e->value, e->value_len);
    return true;
}

void pr_table_cache_put(struct table_cache *c, struct pr_slice key, bool found, struct pr_slice value, uint64_t now_ms)
{
    uint64_t ttl = found ? c->ttl_ms : c->negative_ttl_ms;
    pr_lru_remove(&c->entries, pr_lru_peek(&c->entries, key));
    if (ttl == 0 || c->entries_max == 0)
        return;
    if (pr_lru_count(&c->entries) == c->entries_max)
        pr_lru_remove(&c->entries, pr_lru_oldest(&c->entries));
    struct cached *e = pr_lru_add(&c->entries, key, sizeof *e + value.len);
    *e = (struct cached){.until_ms = now_ms + ttl, .found = found, .value_len = value.len};
    if (value.len > 0)
        memcpy(e->value, value.ptr, value.len);
    pr_lru_set_weight(&c->entries, e, pr_lru_bytes(e));
    pr_lru_trim(&c->entries, TABLE_CACHE_BYTES_MAX, NULL);
}
