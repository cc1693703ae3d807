#include "scheduler/api/destinations/dest_paths.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/json.h"

const char *const sched_bound_names[GATE_BOUND_NR] = {
    [GATE_BOUND_NONE] = "none",
    [GATE_BOUND_SUSPENDED] = "suspended",
    [GATE_BOUND_BACKOFF] = "backoff",
    [GATE_BOUND_CONNECTIONS] = "connections",
    [GATE_BOUND_RATE] = "rate",
    [GATE_BOUND_LEARNING] = "learning",
    [GATE_BOUND_LEARNED_CONNECTIONS] = "learned_connections",
    [GATE_BOUND_LEARNED_NETWORK] = "learned_network",
    [GATE_BOUND_LEARNED_RATE] = "learned_rate",
};

struct dest_path {
    struct gate_path_info info;
    struct dest_path *next;
};

const struct gate_path_info *sched_dest_paths_add(struct dest_paths *l, struct pr_arena *arena,
                                                  const struct gate_path_info *p)
{
    struct dest_path *copy = pr_arena_alloc(arena, sizeof *copy);
    *copy = (struct dest_path){*p, l->first};
    copy->info.destination = PR_SLICE_LIT("");
    copy->info.pool.ptr = pr_arena_cstr(arena, p->pool);
    for (struct gate_learned *x = copy->info.learned; x < copy->info.learned + GATE_LESSONS; x++) {
        x->evidence.ptr = pr_arena_cstr(arena, x->evidence);
        x->group = x->group == NULL ? NULL : pr_arena_cstr(arena, pr_slice_str(x->group));
    }
    copy->info.last_error.ptr = pr_arena_cstr(arena, p->last_error);
    l->first = copy;
    l->n++;
    return &copy->info;
}

static uint64_t weight_of(enum gate_bound bound, const uint64_t *wants)
{
    if (bound == GATE_BOUND_SUSPENDED || bound == GATE_BOUND_BACKOFF)
        return 0;
    return bound == GATE_BOUND_NONE ? 1 : 2 + wants[bound];
}

const struct gate_path_info *sched_dest_paths_typical(const struct dest_paths *l, unsigned *ret_alike)
{
    uint64_t wants[GATE_BOUND_NR] = {0};
    unsigned paths[GATE_BOUND_NR] = {0};
    const struct gate_path_info *best = NULL;
    for (const struct dest_path *x = l->first; x != NULL; x = x->next) {
        wants[x->info.bound] += x->info.wants;
        paths[x->info.bound]++;
    }
    for (const struct dest_path *x = l->first; x != NULL; x = x->next) {
        const struct gate_path_info *p = &x->info;
        if (best == NULL || weight_of(p->bound, wants) > weight_of(best->bound, wants) ||
            (p->bound == best->bound && p->wants > best->wants))
            best = p;
    }
    *ret_alike = best == NULL ? 0 : paths[best->bound];
    return best;
}

/* NULL: nothing is learned. */
static const struct gate_learned *main_limit(const struct gate_path_info *p)
{
    for (size_t i = p->bound == GATE_BOUND_LEARNED_RATE ? GATE_LESSON_RATE : 0; i < GATE_LESSON_NR; i++)
        if (p->learned[i].level != 0)
            return &p->learned[i];
    return NULL;
}

static uint32_t rank_of(const struct gate_path_info *p)
{
    if (p->bound == GATE_BOUND_BACKOFF)
        return 0;
    uint32_t connections = p->learned[GATE_LESSON_CONNECTIONS].level;
    return connections != 0 ? connections : UINT32_MAX - (main_limit(p) != NULL);
}

static int by_rank(const void *a, const void *b)
{
    const struct gate_path_info *x = a, *y = b;
    if (rank_of(x) != rank_of(y))
        return rank_of(x) < rank_of(y) ? -1 : 1;
    return strcmp(x->pool.ptr, y->pool.ptr);
}

static void write_path(const struct gate_path_info *p, struct pr_buf *out)
{
    const struct gate_learned *l = p->learned, *first = main_limit(p);
    pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("source", p->pool), J_UINT("connections", p->open),
            J_UINT("window", p->window), J_UINT("limit", p->limit), J_UINT("per_hour", p->per_hour),
            J_STR("bound", sched_bound_names[p->bound]));
    pr_json(out, J_OPEN_OBJECT("learned"));
    for (size_t i = 0; i < GATE_LESSON_NR; i++)
        pr_json(out, J_IF(l[i].level != 0, J_UINT(sched_lesson_names[i], l[i].level)));
    pr_json(out, J_CLOSE_OBJECT);
    if (first != NULL)
        pr_json(out, J_OBJECT("evidence", J_SLICE("text", first->evidence), J_UINT("at_ms", first->evidence_ms),
                              J_UINT("refusals", p->refusals)));
    pr_json(out, J_OPEN_OBJECT("evidence_by_limit"));
    for (size_t i = 0; i < GATE_LESSON_NR; i++)
        if (l[i].level != 0)
            pr_json(out, J_OBJECT(sched_lesson_names[i], J_SLICE("text", l[i].evidence),
                                  J_UINT("at_ms", l[i].evidence_ms), J_UINT("next_probe_ms", l[i].probe_ms)));
    pr_json(out, J_CLOSE_OBJECT, J_OPEN_ARRAY("group_rates"));
    for (size_t i = GATE_LESSON_NR; i < GATE_LESSONS; i++)
        if (l[i].level != 0)
            pr_json(out, J_OBJECT(NULL, J_STR("group", l[i].group), J_UINT("per_hour", l[i].level),
                                  J_SLICE("text", l[i].evidence), J_UINT("at_ms", l[i].evidence_ms),
                                  J_UINT("next_probe_ms", l[i].probe_ms)));
    pr_json(out, J_CLOSE_ARRAY);
    pr_json(out, J_CLOSE_OBJECT);
}

void sched_dest_paths_write(const struct dest_paths *l, struct pr_buf *out)
{
    if (l->n == 0)
        return;
    struct gate_path_info *all = pr_calloc(l->n, sizeof *all);
    size_t n = 0;
    for (const struct dest_path *x = l->first; x != NULL; x = x->next)
        all[n++] = x->info;
    qsort(all, n, sizeof *all, by_rank);
    pr_json(out, J_OPEN_ARRAY("sources"));
    for (size_t i = 0; i < n; i++)
        write_path(&all[i], out);
    pr_json(out, J_CLOSE_ARRAY);
    pr_free(all);
}
