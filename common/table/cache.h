/* cache.h - keeps answers for a while; inside common/table only. Of limited size: the entry unused for longest is
 * dropped first.
 *
 * Owns: copies of keys and values. Thread: one at a time. The caller passes the time. */
#ifndef PR_TABLE_CACHE_H
#define PR_TABLE_CACHE_H

#include "common/base/lru.h"

enum { TABLE_CACHE_BYTES_MAX = 64 << 20 }; /* for one table, whatever its number of entries */

struct table_cache {
    struct pr_lru entries; /* weighed in bytes */
    size_t entries_max;
    uint64_t ttl_ms, negative_ttl_ms;
};

void pr_table_cache_init(struct table_cache *c, size_t entries_max, uint64_t ttl_ms, uint64_t negative_ttl_ms,
                         uint64_t seed);
/* Frees all memory. */
void pr_table_cache_clear(struct table_cache *c);
/* False: not in the cache. *ret_found: there is a value, borrowed until the next call. */
bool pr_table_cache_get(struct table_cache *c, struct pr_slice key, uint64_t now_ms, bool *ret_found,
                        struct pr_slice *ret_value);
void pr_table_cache_put(struct table_cache *c, struct pr_slice key, bool found, struct pr_slice value, uint64_t now_ms);

#endif
