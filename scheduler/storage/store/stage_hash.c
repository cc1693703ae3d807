/* stage_hash.c - a hash of all rows, by which replicas are compared. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/store/stage.h"

#define HASH_SEED 0x9e3779b97f4a7c15ULL

static uint64_t hash_row(uint64_t h, enum kv_cf cf, struct pr_slice key, struct pr_slice value)
{
    return pr_hash(value, pr_hash(key, h + cf));
}

static bool is_but(enum kv_cf cf, struct pr_slice key, struct pr_slice but_meta)
{
    return cf == KV_META && pr_slice_eq(key, but_meta);
}

int pr_stage_hash(struct stage *s, struct pr_slice but_meta, uint64_t *ret_hash)
{
    uint64_t h = HASH_SEED;
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++) {
        struct stage_iter *it = pr_stage_iter_new(s, cf, PR_SLICE_LIT(""), PR_SLICE_LIT(""));
        for (; pr_stage_iter_valid(it); pr_stage_iter_next(it))
            if (!is_but(cf, pr_stage_iter_key(it), but_meta))
                h = hash_row(h, cf, pr_stage_iter_key(it), pr_stage_iter_value(it));
        int err = pr_stage_iter_error(it);
        pr_stage_iter_free(it);
        if (err != 0)
            return err;
    }
    *ret_hash = h;
    return 0;
}

struct stage_scan {
    const struct kv_ops *ops;
    struct kv_iter *its[KV_CF_NR];
    struct pr_buf but_meta;
};

/* Only the calling thread writes, so iterators that it makes one after the other see the same state. */
struct stage_scan *pr_stage_scan_new(struct stage *s, struct pr_slice but_meta)
{
    pr_assert(pr_stage_needs(s) == UINT64_MAX); /* the store must hold all bodies itself */
    struct stage_scan *scan = pr_new(struct stage_scan);
    scan->ops = pr_stage_kv(s)->ops;
    pr_buf_add(&scan->but_meta, but_meta);
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++)
        scan->its[cf] = scan->ops->iter_new(pr_stage_kv(s), cf, PR_SLICE_LIT(""), PR_SLICE_LIT(""));
    return scan;
}

int pr_stage_scan_hash(struct stage_scan *scan, uint64_t *ret_hash)
{
    const struct kv_ops *ops = scan->ops;
    uint64_t h = HASH_SEED;
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++) {
        struct kv_iter *it = scan->its[cf];
        for (; ops->iter_valid(it); ops->iter_next(it))
            if (!is_but(cf, ops->iter_key(it), pr_buf_slice(&scan->but_meta)))
                h = hash_row(h, cf, ops->iter_key(it), ops->iter_value(it));
        int err = ops->iter_error(it);
        if (err != 0)
            return err;
    }
    *ret_hash = h;
    return 0;
}

void pr_stage_scan_free(struct stage_scan *scan)
{
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++)
        scan->ops->iter_free(scan->its[cf]);
    pr_buf_fini(&scan->but_meta);
    pr_free(scan);
}
