#include "scheduler/api/audit/retention.h"

#include "common/base/array.h"
#include "common/base/map.h"
#include "common/base/shares/fair.h"

struct reading {
    struct audit_rows *rows;
    struct pr_arena *arena;
};

static bool on_row(void *data, const struct pr_row *row)
{
    const struct reading *r = data;
    struct pr_row copy = {ROW_AUDIT, pr_arena_dup(r->arena, row->name), .audit = row->audit};
    struct wire_audit *w = &copy.audit;
    struct pr_slice *const texts[] = {&w->tenant, &w->who, &w->act, &w->target, &w->reason, &w->sample, &w->about};
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        *texts[i] = pr_arena_dup(r->arena, *texts[i]);
    uint64_t *counts = pr_arena_alloc(r->arena, (w->counts.n + 1) * sizeof *counts);
    for (size_t i = 0; i < w->counts.n; i++)
        counts[i] = w->counts.of[i];
    w->counts.of = counts;
    PR_ARRAY_GROW(r->rows->of, r->rows->n, r->rows->cap, 64);
    r->rows->of[r->rows->n++] = copy;
    return true;
}

int sched_audit_read(struct stage *zero, struct pr_arena *arena, struct audit_rows *ret)
{
    return pr_rows_each(zero, ROW_AUDIT, "", on_row, &(struct reading){ret, arena});
}

/* Leaves in `excess` how many parts each owner has too many. */
static void count_excess(const struct audit_rows *all, struct pr_fair *excess)
{
    struct pr_fair tenants;
    size_t of_operators = 0;
    pr_fair_init(&tenants, 0);
    for (size_t i = 0; i < all->n; i++) {
        if (all->of[i].audit.tenant.len > 0)
            pr_fair_take(&tenants, all->of[i].audit.tenant, 1);
        else if (++of_operators > AUDIT_STORED_MAX)
            pr_fair_take(excess, PR_SLICE_LIT(""), 1);
    }
    while (pr_fair_total(&tenants) > AUDIT_STORED_MAX) {
        const struct pr_slice largest = pr_fair_largest(&tenants);
        pr_fair_take(excess, largest, 1);
        pr_fair_return(&tenants, largest, 1);
    }
    pr_fair_fini(&tenants);
}

size_t sched_audit_excess(const struct audit_rows *all, struct pr_arena *arena, struct pr_row **ret)
{
    struct pr_fair excess;
    struct pr_map lines; /* that go */
    size_t n = 0;
    pr_fair_init(&excess, 0);
    pr_map_init(&lines, 0);
    count_excess(all, &excess);
    *ret = pr_arena_alloc(arena, (all->n + 1) * sizeof **ret);
    for (struct pr_row *row = all->of; row != NULL && row < all->of + all->n; row++) {
        const bool too_many = pr_fair_used(&excess, row->audit.tenant) > 0;
        if (!too_many && pr_map_get(&lines, row->audit.line) == NULL)
            continue;
        if (too_many)
            pr_fair_return(&excess, row->audit.tenant, 1);
        (void)pr_map_put(&lines, row->audit.line, row);
        (*ret)[n++] = (struct pr_row){ROW_AUDIT, row->name, .gone = true};
    }
    pr_map_fini(&lines);
    pr_fair_fini(&excess);
    return n;
}
