#include "scheduler/stats/core/precedence.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/map.h"

static int by_keys(const void *a, const void *b)
{
    const struct stats_candidate *x = a, *y = b;
    if (x->first_key != y->first_key)
        return x->first_key < y->first_key ? -1 : 1;
    return (x->second_key > y->second_key) - (x->second_key < y->second_key);
}

/* Sets the keys to the cost of the heavier candidates: those of its tenant, and all. Returns the number of tenants. */
static size_t add_up(struct stats_candidate *all, size_t n)
{
    struct pr_map last = {0};
    uint64_t sum = 0;
    for (size_t i = 0; i < n; sum += all[i++].cost) {
        const struct stats_candidate *before = pr_map_put(&last, all[i].tenant, &all[i]);
        all[i].first_key = before == NULL ? 0 : before->first_key + before->cost;
        all[i].second_key = sum;
    }
    size_t tenants = pr_map_count(&last);
    pr_map_fini(&last);
    return tenants;
}

/* Each gets the better of its positions in two orders: by weight, and with the tenants taking turns. */
void sched_stats_precedence(struct stats_candidate *all, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        all[i].first_key = ~all[i].weight;
        all[i].second_key = all[i].index;
    }
    qsort(all, n, sizeof *all, by_keys);
    if (add_up(all, n) < 2)
        return;
    qsort(all, n, sizeof *all, by_keys);
    uint64_t sum = 0;
    for (size_t i = 0; i < n; sum += all[i++].cost)
        all[i].first_key = PR_MIN(sum, all[i].second_key);
    qsort(all, n, sizeof *all, by_keys);
}
