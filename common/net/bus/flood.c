#include "common/net/bus/flood.h"

#include "common/base/alloc.h"

enum { MILLI = 1000, BOOT_ID_DIGITS = 16 };

/* The routing ids of a process agree up to its boot id, as in "d:NODE:BOOT_ID:LANE:SESSION" (common/link/link.c). */
static struct pr_slice process_of(struct pr_slice id)
{
    struct pr_slice head = id;
    for (size_t colon; (colon = pr_slice_rfind(head, ':')) != SIZE_MAX; head.len = colon)
        if (head.len - colon - 1 == BOOT_ID_DIGITS)
            return head;
    return id;
}

static bool has_room(struct flood_bucket *b, uint64_t frames_per_s, uint64_t now_ms)
{
    uint64_t freed = PR_MIN(now_ms - b->last_ms, (uint64_t)MILLI) * frames_per_s;
    b->used -= PR_MIN(b->used, freed);
    b->last_ms = now_ms;
    return b->used + MILLI <= frames_per_s * MILLI;
}

/* After a second without frames a bucket is as good as new. */
static void sweep(struct pr_flood *f, uint64_t now_ms)
{
    size_t it = 0;
    uint64_t key;
    f->swept_ms = now_ms;
    for (const struct flood_bucket *b; (b = pr_map_next(&f->processes, &it, &key)) != NULL;)
        if (now_ms - b->last_ms >= MILLI)
            pr_free(pr_map_del(&f->processes, key));
}

static struct flood_bucket *bucket_of(struct pr_flood *f, struct pr_slice routing_id, uint64_t now_ms)
{
    uint64_t key = pr_hash(process_of(routing_id), 0);
    struct flood_bucket *b = pr_map_get(&f->processes, key);
    if (b != NULL)
        return b;
    if (now_ms - f->swept_ms >= MILLI)
        sweep(f, now_ms);
    if (pr_map_count(&f->processes) >= FLOOD_PROCESSES_MAX)
        return &f->others;
    b = pr_new(struct flood_bucket);
    (void)pr_map_put(&f->processes, key, b);
    return b;
}

bool pr_flood_admits(struct pr_flood *f, struct pr_slice routing_id, uint32_t frames_per_s, uint64_t now_ms)
{
    struct flood_bucket *b = bucket_of(f, routing_id, now_ms);
    if (!has_room(b, frames_per_s, now_ms) || !has_room(&f->all, (uint64_t)frames_per_s * FLOOD_KEY_TIMES, now_ms))
        return false;
    b->used += MILLI;
    f->all.used += MILLI;
    return true;
}

void pr_flood_fini(struct pr_flood *f) { pr_map_fini_all(&f->processes); }
