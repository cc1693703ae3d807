#include "scheduler/core/dues.h"

#include <stdbool.h>
#include <string.h>

#include "common/base/alloc.h"

static uint32_t slot_of(uint64_t ms)
{
    return (uint32_t)PR_MIN(ms / DUES_SLOT_MS, (uint64_t)UINT32_MAX);
}

static struct due_slot *slots_of(const struct dues *d)
{
    return d->cap == 0 ? (struct due_slot *)(uintptr_t)&d->only : d->slots;
}

/* The first slot at or after that time. */
static uint32_t dues_find(const struct dues *d, uint32_t at)
{
    const struct due_slot *slots = slots_of(d);
    uint32_t low = 0, high = d->n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (slots[middle].at < at)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void cut(struct dues *d, uint32_t from, uint32_t n)
{
    struct due_slot *slots = slots_of(d);
    if (n == 0)
        return;
    for (uint32_t i = from; i < from + n; i++)
        d->sum -= slots[i].n;
    memmove(&slots[from], &slots[from + n], (d->n - from - n) * sizeof *slots);
    d->n -= n;
    if (d->n == 0)
        sched_dues_fini(d);
}

static void grow(struct dues *d)
{
    uint32_t cap = d->cap == 0 ? 4 : d->cap * 2;
    struct due_slot *slots = pr_malloc(cap * sizeof *slots);
    memcpy(slots, slots_of(d), d->n * sizeof *slots);
    if (d->cap > 0)
        pr_free(d->slots);
    d->slots = slots;
    d->cap = cap;
}

static void insert(struct dues *d, uint32_t i, uint32_t at)
{
    if (d->n == PR_MAX(d->cap, 1u))
        grow(d);
    struct due_slot *slots = slots_of(d);
    memmove(&slots[i + 1], &slots[i], (d->n - i) * sizeof *slots);
    slots[i] = (struct due_slot){.at = at};
    d->n++;
}

static void change(struct dues *d, uint32_t at, uint32_t n, int by)
{
    uint32_t i = dues_find(d, at);
    bool there = i < d->n && slots_of(d)[i].at == at;
    if (by > 0) {
        if (!there)
            insert(d, i, at);
        slots_of(d)[i].n += n;
        d->sum += n;
    } else if (there) {
        struct due_slot *slot = &slots_of(d)[i];
        n = PR_MIN(n, slot->n);
        slot->n -= n;
        d->sum -= n;
        if (slot->n == 0)
            cut(d, i, 1);
    }
}

void sched_dues_change(struct dues *d, pr_wall now, uint64_t due_ms, int by)
{
    uint32_t at = slot_of(due_ms), present = slot_of(now.ms);
    if (d->n > 0 && slots_of(d)[0].at <= present)
        cut(d, 0, dues_find(d, present + 1));
    if (at > present)
        change(d, at, 1, by);
}

void sched_dues_merge(struct dues *d, pr_wall now, const struct dues *from, int by)
{
    for (uint32_t i = dues_find(from, slot_of(now.ms) + 1); i < from->n; i++)
        change(d, slots_of(from)[i].at, slots_of(from)[i].n, by);
}

uint64_t sched_dues_later(const struct dues *d, pr_wall now)
{
    uint64_t sum = d->sum;
    const struct due_slot *slots = slots_of(d);
    for (uint32_t i = 0; i < d->n && slots[i].at <= slot_of(now.ms); i++)
        sum -= slots[i].n;
    return sum;
}

uint64_t sched_dues_last_ms(const struct dues *d)
{
    return d->n == 0 ? 0 : (uint64_t)slots_of(d)[d->n - 1].at * DUES_SLOT_MS;
}

void sched_dues_fini(struct dues *d)
{
    if (d->cap > 0)
        pr_free(d->slots);
    *d = (struct dues){0};
}
