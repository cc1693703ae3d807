#include "ingress/shell/spool/packing.h"

#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "ingress/shell/metrics.h"

/* A shard that lacks the dictionary although it came with the chunk gets the chunk plain. */
enum { MISSES_MAX = 2 };

static void tell_memory(struct packing *p, size_t bytes)
{
    if (bytes != p->told_bytes)
        pr_metric_add(p->metrics, IM_PACK_MEMORY, 0, 0, 0, (int64_t)bytes - (int64_t)p->told_bytes);
    p->told_bytes = bytes;
}

void ing_packing_fini(struct packing *p)
{
    pr_catalogue_free(p->catalogue);
    p->catalogue = NULL;
    tell_memory(p, 0);
}

void ing_packing_tick(struct packing *p, pr_mono now)
{
    if (p->catalogue == NULL)
        return;
    pr_catalogue_set_limit(p->catalogue, p->limit_bytes);
    pr_catalogue_tick(p->catalogue, now);
    tell_memory(p, pr_catalogue_memory(p->catalogue));
}

void ing_packing_hear(struct packing *p, uint32_t shard, bool packs)
{
    if (shard < PR_BITS_MAX && packs)
        pr_bits_add(&p->shards, shard);
    else if (shard < PR_BITS_MAX)
        pr_bits_remove(&p->shards, shard);
}

bool ing_packing_is_on(const struct packing *p) { return p->limit_bytes > 0 && !pr_bits_empty(&p->shards); }

bool ing_packing_pack(struct packing *p, struct pr_slice scope, struct pr_slice chunk, struct packed_chunk *ret,
                      struct pr_buf *ret_packed)
{
    struct catalogue_packed packed;
    if (scope.len == 0 || chunk.len < PACK_CHUNK_MIN || chunk.len > PACK_ORIGINAL_MAX || !ing_packing_is_on(p))
        return false;
    if (p->catalogue == NULL)
        p->catalogue = pr_catalogue_new(p->limit_bytes, pr_random_seed());
    pr_catalogue_set_limit(p->catalogue, p->limit_bytes);
    enum pack_outcome outcome = pr_catalogue_pack(p->catalogue, scope, chunk, pr_clock_now().mono, &packed);
    pr_metric_inc1(p->metrics, IM_PACK_CHUNKS, outcome);
    pr_metric_add(p->metrics, IM_PACK_BYTES, outcome, 0, 0, (int64_t)chunk.len);
    if (packed.entry == NULL)
        return false;
    pr_metric_add(p->metrics, IM_PACKED_BYTES, 0, 0, 0, (int64_t)packed.bytes.len);
    *ret = (struct packed_chunk){.entry = packed.entry};
    *ret_packed = packed.bytes;
    return true;
}

bool ing_packing_undo(struct packing *p, struct packed_chunk *chunk, uint32_t shard, struct pr_slice packed,
                      struct pr_buf *ret_plain)
{
    if (chunk->entry == NULL || (pr_bits_has(&p->shards, shard) && chunk->missed < MISSES_MAX))
        return false;
    *ret_plain = (struct pr_buf){0};
    int rc = pr_catalogue_unpack(p->catalogue, chunk->entry, packed, ret_plain);
    pr_assert(rc == 0); /* it was proved, and has never left our memory */
    if (chunk->missed >= MISSES_MAX)
        pr_catalogue_refused(chunk->entry);
    ing_packing_release(p, chunk);
    return true;
}

struct wire_packing ing_packing_send(struct packing *p, const struct packed_chunk *chunk, uint32_t shard, pr_mono now)
{
    if (chunk->entry == NULL)
        return (struct wire_packing){0};
    struct wire_packing w = {.with = pr_catalogue_id(chunk->entry)};
    bool missing = chunk->missed > 0 || chunk->suspected;
    if (pr_catalogue_introduce(chunk->entry, shard, now) || missing) {
        w.dictionary = pr_catalogue_dictionary(chunk->entry);
        pr_metric_inc1(p->metrics, IM_DICTIONARIES_SENT, missing);
    }
    return w;
}

void ing_packing_release(struct packing *p, struct packed_chunk *chunk)
{
    pr_catalogue_release(p->catalogue, chunk->entry);
    *chunk = (struct packed_chunk){0};
}
