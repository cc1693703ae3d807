#include "scheduler/gate/rate_count.h"

#include "common/base/alloc.h"

enum { LOOK = 20000 /* names that tally_top considers: those used last */ };

struct tally {
    struct pr_buckets *buckets;
};

struct tally *sched_tally_new(size_t keys_max, uint64_t seed)
{
    struct tally *t = pr_new(struct tally);
    t->buckets = pr_buckets_new(keys_max, seed);
    return t;
}

void sched_tally_free(struct tally *t)
{
    if (t == NULL)
        return;
    pr_buckets_free(t->buckets);
    pr_free(t);
}

void sched_tally_count(struct tally *t, pr_mono now, const struct tally_item *item, struct tally_answer *ret)
{
    *ret = (struct tally_answer){0};
    if (item->level > 0)
        pr_buckets_raise(t->buckets, now, item->name, &item->limit, item->level);
    if (item->back > 0)
        pr_buckets_give(t->buckets, now, item->name, item->back);
    if (item->refused > 0)
        pr_buckets_refused(t->buckets, item->name, item->refused);
    if (item->first > 0 || item->ahead > 0)
        ret->granted = pr_buckets_take(t->buckets, now, item->name, &item->limit, item->first, item->all, item->ahead,
                                       &ret->wait_ms);
    ret->level = pr_buckets_level(t->buckets, now, item->name);
}

size_t sched_tally_top(const struct tally *t, pr_mono now, struct pr_slice prefix, struct pr_bucket_view *out, size_t max)
{
    return pr_buckets_top(t->buckets, now, prefix, PR_MAX((size_t)LOOK, max), out, max);
}

bool sched_tally_reset(struct tally *t, pr_mono now, struct pr_slice name)
{
    return pr_buckets_reset(t->buckets, now, name);
}

size_t sched_tally_names(const struct tally *t)
{
    return pr_buckets_count(t->buckets);
}
