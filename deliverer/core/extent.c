#include "deliverer/core/extent.h"

#include "common/base/alloc.h"

enum {
    FORGET_MS = 10 * 60 * 1000,
    MISSED_ENOUGH = 5 * DLV_EXTENT_KEPT, /* happens by chance one time in 150 */
    WIDESPREAD = 4,
};

static void add(struct dlv_recent *r, uint32_t hash)
{
    r->hashes[r->next] = (uint16_t)hash;
    r->next = (uint8_t)((r->next + 1) % DLV_EXTENT_KEPT);
    if (r->n < DLV_EXTENT_KEPT)
        r->n++;
}

static bool has(const struct dlv_recent *r, uint32_t hash)
{
    for (unsigned i = 0; i < r->n; i++)
        if (r->hashes[i] == (uint16_t)hash)
            return true;
    return false;
}

static unsigned never_refused(const struct dlv_extent *x)
{
    unsigned n = 0;
    for (unsigned i = 0; i < x->passed.n; i++)
        n += !has(&x->refused, x->passed.hashes[i]);
    return n;
}

/* The refusals have hit most mail, or at least so many kinds of it. */
static bool reach(const struct dlv_extent *x, unsigned kinds)
{
    return x->missed < MISSED_ENOUGH && (x->refused.n >= kinds || 2 * never_refused(x) < x->passed.n);
}

bool dlv_extent_refused(struct dlv_extent *x, uint32_t hash, pr_mono now)
{
    if (pr_mono_since(now, x->refused_at) >= FORGET_MS)
        *x = (struct dlv_extent){.passed = x->passed};
    if (!has(&x->refused, hash)) {
        add(&x->refused, hash);
        x->missed = 0;
    } else if (x->moved) {
        x->missed = (uint16_t)PR_MIN(x->missed + never_refused(x), (unsigned)MISSED_ENOUGH);
    }
    x->moved = false;
    x->refused_at = now;
    return reach(x, 2);
}

void dlv_extent_passed(struct dlv_extent *x, uint32_t hash)
{
    add(&x->passed, hash);
    x->moved = true;
}

bool dlv_extent_covers(const struct dlv_extent *x, uint32_t hash)
{
    return reach(x, WIDESPREAD) && (x->refused.n == DLV_EXTENT_KEPT || has(&x->refused, hash));
}
