#include "scheduler/core/quota_bounds.h"

#include <string.h>

#include "common/base/alloc.h"

enum { STEP_MAX = 64 };

/* 0, 1, 2, 3, 4, 6, 8, 12, 16 ... */
static uint64_t value_of(uint8_t step)
{
    if (step >= STEP_MAX)
        return UINT32_MAX;
    return step < 2 ? step : (uint64_t)(2 + step % 2) << (step / 2 - 1);
}

void sched_bounds_load(struct quota_bounds *b, struct pr_slice row)
{
    if (row.len != QUOTA_PLACES)
        return;
    memcpy(b->stored, row.ptr, QUOTA_PLACES);
    memcpy(b->needed, row.ptr, QUOTA_PLACES);
    b->known = true;
}

uint64_t sched_bounds_get(const struct quota_bounds *b, uint64_t hash)
{
    return b->known ? value_of(b->stored[hash % QUOTA_PLACES]) : UINT32_MAX;
}

bool sched_bounds_none(const struct quota_bounds *b)
{
    static const uint8_t none[QUOTA_PLACES];
    return b->known && memcmp(b->stored, none, QUOTA_PLACES) == 0;
}

bool sched_bounds_cover(struct quota_bounds *b, uint64_t hash, uint64_t n)
{
    size_t i = hash % QUOTA_PLACES;
    uint8_t step = 0;
    while (step < STEP_MAX && value_of(step) < n)
        step++;
    b->peak[i] = PR_MAX(b->peak[i], step);
    b->changed = b->changed || step > b->needed[i];
    b->needed[i] = PR_MAX(b->needed[i], step);
    return step <= b->stored[i];
}

void sched_bounds_lower(struct quota_bounds *b)
{
    b->changed = b->changed || memcmp(b->needed, b->peak, QUOTA_PLACES) != 0;
    memcpy(b->needed, b->peak, QUOTA_PLACES);
    memset(b->peak, 0, QUOTA_PLACES);
}

bool sched_bounds_write(struct quota_bounds *b, struct pr_slice *ret)
{
    if (b->busy || (b->known && !b->changed))
        return false;
    memcpy(b->writing, b->needed, QUOTA_PLACES);
    for (size_t i = 0; i < QUOTA_PLACES; i++)
        b->stored[i] = PR_MIN(b->stored[i], b->writing[i]);
    b->changed = false;
    b->busy = true;
    *ret = pr_slice((const char *)b->writing, QUOTA_PLACES);
    return true;
}

void sched_bounds_written(struct quota_bounds *b, bool ok)
{
    if (!b->busy)
        return;
    b->busy = false;
    b->changed = b->changed || !ok;
    if (!ok)
        return;
    memcpy(b->stored, b->writing, QUOTA_PLACES);
    b->known = true;
}
