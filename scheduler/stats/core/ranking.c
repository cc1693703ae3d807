#include "scheduler/stats/core/ranking.h"

#include <stdlib.h>

#include "common/base/array.h"

struct pr_slice sched_stats_group_key(unsigned grouped, const struct stats_names *names, struct pr_buf *out)
{
    pr_buf_clear(out);
    char *to = pr_buf_reserve(out, STATS_KEY_MAX);
    for (; grouped != 0; grouped &= grouped - 1) {
        struct pr_slice name = pr_slice_head(names->of[__builtin_ctz(grouped)], STATS_NAME_MAX);
        if (name.len > 0)
            memmove(to + out->len, name.ptr, name.len);
        out->len += name.len;
        to[out->len++] = '\0';
    }
    return pr_buf_slice(out);
}

struct stats_names sched_stats_group_names(unsigned grouped, struct pr_slice key)
{
    struct stats_names names = {0};
    for (; grouped != 0; grouped &= grouped - 1)
        names.of[__builtin_ctz(grouped)] = pr_slice_cut(key, '\0', &key);
    return names;
}

/* All segments have their cells in the same order, so the next group can mostly be guessed. */
static struct stats_group *find(struct stats_ranking *r, struct pr_slice key)
{
    if (r->last != NULL && pr_slice_eq(r->last->key, key))
        return r->last;
    if (r->last != NULL && r->last->successor != NULL && pr_slice_eq(r->last->successor->key, key))
        return r->last->successor;
    return pr_map_get_str(&r->by_key, key);
}

void sched_stats_ranking_add(struct stats_ranking *r, const struct stats_names *names, uint64_t weight)
{
    struct pr_slice key = sched_stats_group_key(r->grouped, names, &r->key), owner = names->of[r->owned_by];
    struct stats_group *g = find(r, key);
    if (g == NULL) {
        g = pr_arena_alloc(&r->arena, sizeof *g);
        *g = (struct stats_group){.key = pr_arena_dup(&r->arena, key), .owner = pr_arena_dup(&r->arena, owner)};
        (void)pr_map_put_str(&r->by_key, key, g);
        PR_ARRAY_GROW(r->groups, r->n, r->cap, 64);
        r->groups[r->n++] = g;
    }
    if (r->last != NULL && r->last != g)
        r->last->successor = g;
    r->last = g;
    g->weight += weight;
    g->shared = g->shared || ((r->grouped >> r->owned_by & 1) == 0 && !pr_slice_eq(g->owner, owner));
}

static int heaviest_first(const void *a, const void *b)
{
    const struct stats_group *x = *(struct stats_group *const *)a, *y = *(struct stats_group *const *)b;
    if (x->weight != y->weight)
        return x->weight > y->weight ? -1 : 1;
    return pr_slice_cmp(x->key, y->key);
}

/* Candidates gather behind the best n so far; whenever there are n of them, all are sorted. */
void sched_stats_ranking_sort(struct stats_ranking *r, size_t n)
{
    size_t end = n = PR_MIN(n, r->n);
    if (n == 0)
        return;
    qsort(r->groups, n, sizeof *r->groups, heaviest_first);
    for (size_t i = n; i < r->n; i++) {
        struct stats_group *g = r->groups[i];
        if (heaviest_first(&g, &r->groups[n - 1]) < 0) {
            r->groups[i] = r->groups[end];
            r->groups[end++] = g;
        }
        if (end == 2 * n || i + 1 == r->n) {
            qsort(r->groups, end, sizeof *r->groups, heaviest_first);
            end = n;
        }
    }
}

void sched_stats_ranking_prune(struct stats_ranking *r, size_t n)
{
    struct stats_ranking kept = {.grouped = r->grouped, .owned_by = r->owned_by};
    sched_stats_ranking_sort(r, n);
    for (size_t i = 0; i < PR_MIN(n, r->n); i++) {
        const struct stats_names names = sched_stats_group_names(r->grouped, r->groups[i]->key);
        sched_stats_ranking_add(&kept, &names, r->groups[i]->weight);
    }
    sched_stats_ranking_fini(r);
    *r = kept;
}

void sched_stats_ranking_fini(struct stats_ranking *r)
{
    pr_free(r->groups);
    pr_map_fini(&r->by_key);
    pr_arena_fini(&r->arena);
    pr_buf_fini(&r->key);
}
