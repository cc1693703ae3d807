#include "common/wire/key_owners.h"

#include "common/base/alloc.h"

static uint32_t owner_in(const struct pr_bits *set, uint32_t n_homes, uint64_t hash)
{
    uint32_t owner = (uint32_t)(hash % n_homes);
    uint64_t highest = 0;
    PR_BITS_EACH(shard, set)
    {
        uint64_t weight = pr_hash_u64(hash + shard);
        if (weight >= highest) {
            highest = weight;
            owner = shard;
        }
    }
    return owner;
}

struct wire_key_route pr_wire_key_route(const struct wire_key_owners *k, uint32_t n_homes,
                                        const struct wire_token *token)
{
    uint64_t start = 0;
    memcpy(&start, token->bytes, sizeof start);
    uint64_t hash = pr_hash_u64(start);
    uint32_t owner = owner_in(&k->now, n_homes, hash);
    bool moving = !pr_bits_equal(&k->now, &k->before);
    return (struct wire_key_route){owner, moving ? owner_in(&k->before, n_homes, hash) : owner};
}

static bool is_in(const struct pr_bits *set, uint32_t n_homes, uint32_t shard)
{
    return pr_bits_empty(set) ? shard < n_homes : pr_bits_has(set, shard);
}

bool pr_wire_key_owners_need(const struct wire_key_owners *k, uint32_t n_homes, uint32_t shard)
{
    return is_in(&k->now, n_homes, shard) || is_in(&k->before, n_homes, shard);
}

/* Revision and time, then a word of each set in turn, as far as either has members. */
struct pr_slice pr_wire_key_owners_encode(const struct wire_key_owners *k, struct pr_arena *arena)
{
    struct pr_buf out = {0};
    size_t n = PR_ARRAY_LEN(k->now.words);
    if (k->since == 0)
        return (struct pr_slice){0};
    while (n > 0 && (k->now.words[n - 1] | k->before.words[n - 1]) == 0)
        n--;
    pr_buf_le64(&out, k->since);
    pr_buf_le64(&out, k->until_ms);
    for (size_t i = 0; i < n; i++) {
        pr_buf_le64(&out, k->now.words[i]);
        pr_buf_le64(&out, k->before.words[i]);
    }
    return pr_arena_take(arena, &out);
}

int pr_wire_key_owners_decode(struct pr_slice in, struct wire_key_owners *ret)
{
    *ret = (struct wire_key_owners){0};
    if (in.len > 0 && (pr_get_le64(&in, &ret->since) != 0 || ret->since == 0 || pr_get_le64(&in, &ret->until_ms) != 0))
        return PR_EPARSE;
    for (size_t i = 0; in.len > 0; i++)
        if (i == PR_ARRAY_LEN(ret->now.words) || pr_get_le64(&in, &ret->now.words[i]) != 0 ||
            pr_get_le64(&in, &ret->before.words[i]) != 0)
            return PR_EPARSE;
    return 0;
}
