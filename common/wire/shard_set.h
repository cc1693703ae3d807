/* shard_set.h - how many shards there may be, and sets of their numbers. A zeroed set is empty. Pure. */
#ifndef PR_WIRE_SHARD_SET_H
#define PR_WIRE_SHARD_SET_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* Homes are the shards of the first start, over which names are hashed. Return paths have one octet for a shard. */
enum { WIRE_HOMES_MAX = 64, WIRE_SHARDS_MAX = 256 };

struct wire_shard_set {
    uint64_t words[WIRE_SHARDS_MAX / 64];
};

static inline void pr_wire_shards_add(struct wire_shard_set *s, uint32_t shard)
{
    s->words[shard / 64] |= 1ULL << shard % 64;
}

static inline void pr_wire_shards_remove(struct wire_shard_set *s, uint32_t shard)
{
    s->words[shard / 64] &= ~(1ULL << shard % 64);
}

static inline bool pr_wire_shards_has(const struct wire_shard_set *s, uint32_t shard)
{
    return shard < WIRE_SHARDS_MAX && (s->words[shard / 64] >> shard % 64 & 1) != 0;
}

static inline bool pr_wire_shards_equal(const struct wire_shard_set *a, const struct wire_shard_set *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

/* The first number from that one on; WIRE_SHARDS_MAX: there is none. */
static inline uint32_t pr_wire_shards_next(const struct wire_shard_set *s, uint32_t from)
{
    for (; from < WIRE_SHARDS_MAX; from = (from / 64 + 1) * 64) {
        uint64_t rest = s->words[from / 64] >> from % 64;
        if (rest != 0)
            return from + (uint32_t)__builtin_ctzll(rest);
    }
    return WIRE_SHARDS_MAX;
}

static inline bool pr_wire_shards_empty(const struct wire_shard_set *s)
{
    return pr_wire_shards_next(s, 0) == WIRE_SHARDS_MAX;
}

/* The body may remove `shard` from the set. */
#define WIRE_SHARDS_EACH(shard, set)                                                                                   \
    for (uint32_t shard = pr_wire_shards_next(set, 0); (shard) < WIRE_SHARDS_MAX;                                      \
         (shard) = pr_wire_shards_next(set, (shard) + 1))

#endif
