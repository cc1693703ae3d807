#include "common/base/buckets.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/lru.h"

enum {
    CELLS = 1 << 17,
    KEEP_MS = 10 * 60 * 1000, /* how long a drained bucket stays in the list that operators see */
};
/* Tolerance for rounding errors: a level is the sum of many small numbers. */
#define EPSILON 1e-6

struct bucket {
    struct pr_bucket_limit limit;
    double level; /* at `at` */
    pr_mono at;
    uint64_t taken, refused;
};

struct pr_buckets {
    struct pr_lru by_name;
    size_t max;
    uint64_t seed;
    uint64_t *drained_ms; /* CELLS times; NULL until the first is needed */
};

struct pr_buckets *pr_buckets_new(size_t max, uint64_t seed)
{
    struct pr_buckets *b = pr_new(struct pr_buckets);
    pr_assert(max > 0);
    b->max = max;
    b->seed = seed;
    pr_lru_init(&b->by_name, seed, NULL);
    return b;
}

void pr_buckets_free(struct pr_buckets *b)
{
    if (b == NULL)
        return;
    pr_lru_clear(&b->by_name);
    pr_free(b->drained_ms);
    pr_free(b);
}

size_t pr_buckets_count(const struct pr_buckets *b)
{
    return pr_lru_count(&b->by_name);
}

/* ---- levels ---- */

static double rate_of(const struct pr_bucket_limit *l)
{
    return (double)l->count / (double)l->per_ms;
}

static double level_at(const struct bucket *u, pr_mono now)
{
    double left = u->level - (double)pr_mono_since(now, u->at) * rate_of(&u->limit);
    return left > EPSILON ? left : 0;
}

static uint64_t round_up(double v)
{
    uint64_t n = (uint64_t)v;
    return v - (double)n > EPSILON ? n + 1 : n;
}

/* ---- removed before they had drained ---- */

static uint64_t *cell(const struct pr_buckets *b, uint64_t hash, unsigned which)
{
    return &b->drained_ms[(which == 0 ? hash : hash >> 32) & (CELLS - 1)];
}

static void remember(struct pr_buckets *b, const struct bucket *u, pr_mono now)
{
    double level = level_at(u, now);
    if (level <= 0)
        return;
    if (b->drained_ms == NULL)
        b->drained_ms = pr_calloc(CELLS, sizeof *b->drained_ms);
    uint64_t hash = pr_hash(pr_lru_key(u), b->seed), until = now.ms + round_up(level / rate_of(&u->limit));
    for (unsigned i = 0; i < 2; i++)
        *cell(b, hash, i) = PR_MAX(*cell(b, hash, i), until);
}

static double recall(const struct pr_buckets *b, uint64_t hash, const struct pr_bucket_limit *limit, pr_mono now)
{
    if (b->drained_ms == NULL)
        return 0;
    uint64_t until = PR_MIN(*cell(b, hash, 0), *cell(b, hash, 1));
    double level = until > now.ms ? (double)(until - now.ms) * rate_of(limit) : 0;
    return PR_MIN(level, (double)limit->burst);
}

/* ---- buckets ---- */

/* Makes room for one more bucket. Removes up to two, so that their number falls again after a rush. */
static void make_room(struct pr_buckets *b, pr_mono now)
{
    for (unsigned i = 0; i < 2 && pr_lru_count(&b->by_name) > 0; i++) {
        struct bucket *oldest = pr_lru_oldest(&b->by_name);
        bool idle = pr_mono_since(now, oldest->at) > KEEP_MS && level_at(oldest, now) <= 0;
        if (!idle && pr_lru_count(&b->by_name) < b->max)
            return;
        remember(b, oldest, now);
        pr_lru_remove(&b->by_name, oldest);
    }
}

static struct bucket *make(struct pr_buckets *b, struct pr_slice name, const struct pr_bucket_limit *limit, pr_mono now)
{
    make_room(b, now);
    struct bucket *u = pr_lru_add(&b->by_name, name, sizeof *u);
    u->level = recall(b, pr_hash(name, b->seed), limit, now);
    return u;
}

/* Returns the bucket, made if need be: drained up to now, with the present limit, and marked as used last. */
static struct bucket *touch(struct pr_buckets *b, struct pr_slice name, const struct pr_bucket_limit *limit, pr_mono now)
{
    struct bucket *u = pr_lru_get(&b->by_name, name);
    pr_assert(limit->count > 0 && limit->per_ms > 0 && limit->burst > 0);
    if (u == NULL)
        u = make(b, name, limit, now);
    else
        u->level = level_at(u, now);
    u->at = now;
    u->limit = *limit;
    return u;
}

uint64_t pr_buckets_take(struct pr_buckets *b, pr_mono now, struct pr_slice name, const struct pr_bucket_limit *limit,
                         uint64_t first, uint64_t all, uint64_t ahead, uint64_t *ret_wait_ms)
{
    struct bucket *u = touch(b, name, limit, now);
    double burst = (double)limit->burst, must = PR_MIN((double)first, burst);
    if (u->level + must > burst + EPSILON) {
        u->refused += first > 0;
        *ret_wait_ms = PR_MAX(round_up((u->level + must - burst) / rate_of(limit)), UINT64_C(1));
        return 0;
    }
    *ret_wait_ms = 0;
    double room = burst - u->level + EPSILON;
    uint64_t n = (double)all <= room ? all : PR_MAX(first, (uint64_t)room);
    n = PR_MAX(n, first);
    room -= (double)n;
    if (room > 0)
        n += PR_MIN(ahead, (uint64_t)(room / 4));
    u->level += (double)n;
    u->taken += n;
    return n;
}

void pr_buckets_give(struct pr_buckets *b, pr_mono now, struct pr_slice name, uint64_t n)
{
    struct bucket *u = pr_lru_peek(&b->by_name, name);
    if (u == NULL)
        return;
    u->level = level_at(u, now);
    u->at = now;
    u->level = u->level > (double)n ? u->level - (double)n : 0;
    u->taken -= PR_MIN(u->taken, n);
}

void pr_buckets_raise(struct pr_buckets *b, pr_mono now, struct pr_slice name, const struct pr_bucket_limit *limit,
                      uint64_t level)
{
    struct bucket *u = touch(b, name, limit, now);
    u->level = PR_MAX(u->level, (double)level);
}

void pr_buckets_refused(struct pr_buckets *b, struct pr_slice name, uint64_t n)
{
    struct bucket *u = pr_lru_peek(&b->by_name, name);
    if (u != NULL)
        u->refused += n;
}

bool pr_buckets_reset(struct pr_buckets *b, pr_mono now, struct pr_slice name)
{
    struct bucket *u = pr_lru_peek(&b->by_name, name);
    if (u == NULL)
        return false;
    u->level = 0;
    u->at = now;
    return true;
}

uint64_t pr_buckets_level(const struct pr_buckets *b, pr_mono now, struct pr_slice name)
{
    const struct bucket *u = pr_lru_peek(&b->by_name, name);
    return u == NULL ? 0 : round_up(level_at(u, now));
}

/* ---- the fullest ---- */

static int by_share(const void *a, const void *b)
{
    const struct pr_bucket_view *x = a, *y = b;
    return x->share != y->share ? (x->share < y->share) - (x->share > y->share) : pr_slice_cmp(x->name, y->name);
}

static size_t keep_fullest(struct pr_bucket_view *v, size_t n, size_t max)
{
    qsort(v, n, sizeof *v, by_share);
    return PR_MIN(n, max);
}

size_t pr_buckets_top(const struct pr_buckets *b, pr_mono now, struct pr_slice prefix, size_t look,
                      struct pr_bucket_view *out, size_t max)
{
    size_t n = 0, room = PR_MIN(2 * max, pr_buckets_count(b)) + 1;
    struct pr_bucket_view *found = pr_calloc(room, sizeof *found);
    double least = -1; /* of those that are kept */
    for (const struct bucket *u = NULL; max > 0 && look > 0 && (u = pr_lru_older(&b->by_name, u)) != NULL; look--) {
        struct pr_slice name = pr_lru_key(u);
        double level = level_at(u, now);
        if ((level <= 0 && u->refused == 0) || !pr_slice_starts(name, prefix))
            continue;
        struct pr_bucket_view v = {name, u->limit, round_up(level), u->taken, u->refused, level / (double)u->limit.burst};
        if (v.share > least)
            found[n++] = v;
        if (n == room) {
            n = keep_fullest(found, n, max);
            least = found[n - 1].share;
        }
    }
    n = keep_fullest(found, n, max);
    memcpy(out, found, n * sizeof *out);
    pr_free(found);
    return n;
}
