#include "scheduler/stats/core/catalog.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "scheduler/stats/core/varint.h"

enum {
    HOUR_S = 3600,
    DAY_S = 24 * HOUR_S,
    SETTLE_S = 120,   /* after the end of a period, for its last figures to arrive */
    OPEN_SHARE = 256, /* an open segment may be much larger, because the next tier needs all its cells */
    FIELDS = 7,
    SMALL_BYTES = 32 * 1024,
    LATE_SHARE = 32, /* what is left of statistics.size has room for that */
};

/* With all periods in use, these shares add up to 93 % of statistics.size. */
static const struct {
    uint64_t period_s, keep_s;
    uint64_t share; /* one segment takes the size divided by this */
    size_t batch;   /* so many are rolled up together */
} tiers[STATS_TIERS] = {
    [STATS_MINUTE] = {60, 25 * HOUR_S, 20000, 10},
    [STATS_HOUR] = {HOUR_S, 32 * DAY_S, 4000, 3},
    [STATS_DAY] = {DAY_S, 400 * DAY_S, 800, 1},
    [STATS_8_DAYS] = {8 * DAY_S, 400 * DAY_S, 400, 1},
    [STATS_64_DAYS] = {64 * DAY_S, 400 * DAY_S, OPEN_SHARE, 0},
};

uint64_t sched_stats_period_s(enum stats_tier tier) { return tiers[tier].period_s; }

uint64_t sched_stats_period_start(enum stats_tier tier, uint64_t time_s)
{
    return time_s - time_s % tiers[tier].period_s;
}

/* It moves in steps, because removing old rows makes RocksDB rewrite their neighbours. */
uint64_t sched_stats_horizon_s(enum stats_tier tier, uint64_t now_s)
{
    return sched_stats_period_start(tier == STATS_MINUTE ? STATS_HOUR : STATS_DAY,
                                    now_s - PR_MIN(now_s, tiers[tier].keep_s));
}

enum stats_tier sched_stats_finest_tier(uint64_t time_s, uint64_t now_s)
{
    enum stats_tier tier = STATS_MINUTE;
    while (tier < STATS_DAY && time_s < sched_stats_horizon_s(tier, now_s))
        tier++;
    return tier;
}

void sched_stats_catalog_add(struct stats_catalog *c, struct stats_segment segment)
{
    PR_ARRAY_GROW(c->items, c->n, c->cap, 64);
    c->items[c->n++] = segment;
}

void sched_stats_catalog_encode(const struct stats_catalog *c, struct pr_buf *out)
{
    stats_varint_put(out, c->last_serial);
    stats_varint_put(out, c->journal_from);
    for (size_t i = 0; i < c->n; i++) {
        const struct stats_segment *s = &c->items[i];
        const uint64_t fields[FIELDS] = {s->serial, s->start_s, s->bytes,      s->tier,
                                         s->state,  s->trimmed, s->limit_bytes};
        for (size_t k = 0; k < FIELDS; k++)
            stats_varint_put(out, fields[k]);
    }
}

static int by_time(const void *a, const void *b)
{
    const struct stats_segment *x = a, *y = b;
    if (x->start_s != y->start_s)
        return x->start_s < y->start_s ? -1 : 1;
    return (int)x->tier - (int)y->tier;
}

int sched_stats_catalog_decode(struct pr_slice in, struct stats_catalog *ret)
{
    *ret = (struct stats_catalog){0};
    if (in.len > 0 && !(stats_varint_get(&in, &ret->last_serial) && stats_varint_get(&in, &ret->journal_from)))
        return PR_ECORRUPT;
    while (in.len > 0) {
        uint64_t f[FIELDS];
        for (size_t k = 0; k < FIELDS; k++)
            if (!stats_varint_get(&in, &f[k]))
                return PR_ECORRUPT;
        if (f[3] >= STATS_TIERS || f[4] > STATS_UNUSED)
            return PR_ECORRUPT;
        sched_stats_catalog_add(ret, (struct stats_segment){f[0], f[1], f[2], (enum stats_tier)f[3],
                                                            (enum stats_state)f[4], (unsigned)f[5], f[6]});
    }
    if (ret->n > 0)
        qsort(ret->items, ret->n, sizeof *ret->items, by_time);
    return 0;
}

void sched_stats_catalog_fini(struct stats_catalog *c)
{
    pr_free(c->items);
    *c = (struct stats_catalog){0};
}

size_t sched_stats_catalog_seek(const struct stats_catalog *c, uint64_t time_s)
{
    size_t low = 0;
    for (size_t high = c->n; low < high;) {
        size_t middle = (low + high) / 2;
        if (c->items[middle].start_s < time_s)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* ---- what is due ---- */

uint64_t sched_stats_segment_limit(const struct stats_segment *s, uint64_t size_bytes)
{
    return size_bytes / (s->state == STATS_OPEN ? OPEN_SHARE : tiers[s->tier].share);
}

static bool ended_by(const struct stats_segment *s, uint64_t time_s)
{
    return s->start_s + tiers[s->tier].period_s <= time_s;
}

bool sched_stats_has_expired(const struct stats_segment *s, uint64_t now_s)
{
    bool needed_above = s->state == STATS_OPEN && s->tier + 1 < STATS_TIERS;
    return s->state != STATS_UNUSED && !needed_above &&
           ended_by(s, sched_stats_horizon_s(s->tier, now_s - PR_MIN(now_s, SETTLE_S)));
}

static struct stats_merge merge_alike(const struct stats_catalog *c, enum stats_tier tier, uint64_t start_s,
                                      enum stats_state state)
{
    struct stats_merge m = {.result = {.tier = tier, .start_s = start_s, .state = state}};
    for (size_t i = sched_stats_catalog_seek(c, start_s);
         i < c->n && c->items[i].start_s == start_s && m.n < STATS_INPUTS_MAX; i++)
        if (c->items[i].tier == tier && c->items[i].state == state)
            m.inputs[m.n++] = i;
    return m;
}

struct stats_merge sched_stats_merge_into(const struct stats_catalog *c, enum stats_tier tier, uint64_t start_s)
{
    return merge_alike(c, tier, start_s, STATS_OPEN);
}

/* Reports about earlier mail arrive all the time. They gather beside a large segment until rewriting it pays. */
static void spare_large(const struct stats_catalog *c, struct stats_merge *m)
{
    while (m->n > 1) {
        uint64_t bytes = 0;
        size_t largest = 0;
        for (size_t i = 0; i < m->n; i++) {
            bytes += c->items[m->inputs[i]].bytes;
            if (c->items[m->inputs[i]].bytes > c->items[m->inputs[largest]].bytes)
                largest = i;
        }
        const struct stats_segment *s = &c->items[m->inputs[largest]];
        if (s->tier != m->result.tier || s->bytes <= SMALL_BYTES || bytes - s->bytes >= s->bytes / LATE_SHARE)
            return;
        m->inputs[largest] = m->inputs[--m->n];
    }
}

static bool plan_roll_up(const struct stats_catalog *c, size_t first, uint64_t settled_s, uint64_t size_bytes,
                         struct stats_merge *m)
{
    enum stats_tier tier = c->items[first].tier;
    *m = sched_stats_merge_into(c, tier + 1, sched_stats_period_start(tier + 1, c->items[first].start_s));
    uint64_t bytes = 0, room = sched_stats_segment_limit(&m->result, size_bytes);
    size_t n = 0;
    for (size_t i = first;
         i < c->n && !ended_by(&m->result, c->items[i].start_s) && m->n < STATS_INPUTS_MAX && bytes <= room; i++) {
        const struct stats_segment *s = &c->items[i];
        if (s->tier != tier || s->state != STATS_OPEN || !ended_by(s, settled_s))
            continue;
        m->inputs[m->n++] = i;
        bytes += s->bytes;
        n++;
    }
    spare_large(c, m);
    return n > 0 && (n >= tiers[tier].batch || bytes > room || ended_by(&m->result, settled_s));
}

/* Late figures leave a second segment for their period. */
static bool plan_rewrite(const struct stats_catalog *c, const struct stats_segment *s, uint64_t size_bytes,
                         struct stats_merge *m)
{
    *m = merge_alike(c, s->tier, s->start_s, s->state);
    if (PR_MIN(s->bytes, s->limit_bytes) > sched_stats_segment_limit(s, size_bytes))
        return true;
    spare_large(c, m);
    return m->n > 1;
}

bool sched_stats_next_merge(const struct stats_catalog *c, uint64_t now_s, uint64_t size_bytes, struct stats_merge *ret)
{
    for (enum stats_tier tier = STATS_MINUTE; tier < STATS_TIERS; tier++) {
        for (size_t i = 0; i < c->n; i++) {
            const struct stats_segment *s = &c->items[i];
            if (s->tier != tier || s->state == STATS_UNUSED)
                continue;
            if (s->state == STATS_OPEN && tier + 1 < STATS_TIERS &&
                plan_roll_up(c, i, now_s - PR_MIN(now_s, SETTLE_S), size_bytes, ret))
                return true;
            if (plan_rewrite(c, s, size_bytes, ret))
                return true;
        }
    }
    return false;
}
