/* All shards and nodes report into one row, in any order and more than once. */
#include "common/base/alloc.h"
#include "scheduler/storage/queue/apply/fsm_erase.h"

static bool has(struct fsm *f, enum pr_row_kind kind, struct pr_slice name)
{
    struct pr_slice row;
    return pr_stage_get(f->stage, KV_GATE, pr_row_key(kind, name, &f->name), &row) == 0;
}

static void put(struct fsm *f, enum pr_row_kind kind, struct pr_slice name, struct pr_slice value)
{
    pr_stage_put(f->stage, KV_GATE, pr_row_key(kind, name, &f->name), value);
}

static void drop(struct fsm *f, enum pr_row_kind kind, struct pr_slice name)
{
    if (has(f, kind, name))
        pr_stage_remove(f->stage, KV_GATE, pr_row_key(kind, name, &f->name));
}

int pr_fsm_erasure_key(struct fsm *f, const struct wire_edit *e)
{
    if (e->value.len != ERASURE_KEY_LEN || has(f, ROW_HASH_KEY, PR_SLICE_LIT("")))
        return PR_ECONFLICT;
    put(f, ROW_HASH_KEY, PR_SLICE_LIT(""), e->value);
    return 0;
}

int pr_fsm_erasure_order(struct fsm *f, const struct wire_edit *e)
{
    if (has(f, ROW_ERASURE, e->key) || has(f, ROW_ERASED, e->key))
        return PR_ECONFLICT;
    put(f, ROW_ERASURE, e->key, e->value);
    put(f, ROW_ERASING, e->key, e->value);
    return 0;
}

/* Gives the list at least n places. */
static uint64_t *widen(struct fsm *f, struct wire_numbers *list, size_t n)
{
    n = PR_MAX(n, list->n);
    uint64_t *of = pr_arena_alloc(&f->arena, n * sizeof *of);
    for (size_t i = 0; i < n; i++)
        of[i] = pr_erasure_number(*list, i);
    *list = (struct wire_numbers){n, of};
    return of;
}

static void merge(struct fsm *f, struct wire_erasure *into, const struct wire_erasure *news)
{
    bool first = into->erased_ms == 0 && news->erased_ms != 0;
    uint64_t *marks = widen(f, &into->marks, news->marks.n), *counts = widen(f, &into->counts, news->counts.n);
    for (size_t i = 0; i < news->marks.n; i++) {
        first = first || (marks[i] == 0 && news->marks.of[i] != 0);
        marks[i] = PR_MAX(marks[i], news->marks.of[i]);
    }
    for (size_t i = 0; first && i < news->counts.n; i++)
        counts[i] += news->counts.of[i];
    for (size_t i = 0; i < news->members.n; i++) {
        size_t n = into->members.n;
        if (!pr_erasure_has_member(into, news->members.of[i]))
            widen(f, &into->members, n + 1)[n] = news->members.of[i];
    }
    into->erased_ms = PR_MAX(into->erased_ms, news->erased_ms);
    into->purged_ms = news->purged_ms;
}

int pr_fsm_erasure_progress(struct fsm *f, const struct wire_edit *e)
{
    struct pr_slice row;
    struct wire_erasure order, news;
    PR_TRY(pr_stage_get(f->stage, KV_GATE, pr_row_key(ROW_ERASURE, e->key, &f->name), &row));
    if (pr_wire_row_decode(&pr_wire_row_erasure, row, &f->arena, &order) != 0 ||
        pr_wire_row_decode(&pr_wire_row_erasure, e->value, &f->arena, &news) != 0)
        return PR_ECONFLICT;
    merge(f, &order, &news);
    if (order.erased_ms != 0)
        drop(f, ROW_ERASING, e->key);
    if (order.purged_ms != 0) {
        drop(f, ROW_ERASURE, e->key);
        order.subject.len = order.marks.n = order.members.n = 0;
    }
    put(f, order.purged_ms != 0 ? ROW_ERASED : ROW_ERASURE, e->key,
        pr_wire_row_encode(&pr_wire_row_erasure, &order, &f->arena));
    return 0;
}
