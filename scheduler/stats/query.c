/* A first pass ranks the groups by one number. The second reads all figures, but only of the groups that are shown.
 * "(other)" is what remains of the total, which a smaller cube has. So it costs little, and it includes the cells that
 * the bound on size has dropped. */
#include "scheduler/stats/query.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "scheduler/stats/core/ranking.h"

enum { OF_TENANTS = 1U << STATS_TENANT | 1U << STATS_CAMPAIGN | 1U << STATS_DOMAIN };
/* A tenant can make any number of these names. */
enum { UNBOUNDED = 1U << STATS_CAMPAIGN | 1U << STATS_DOMAIN | 1U << STATS_REFUSAL | 1U << STATS_TEXT };

const unsigned sched_stats_percents[STATS_PERCENTILES] = {50, 95, 99};

struct row {
    struct stats_row shown;
    struct pr_slice key;
    uint64_t weight;
    struct stats_figures *period; /* without a series, its total */
};

struct run {
    const struct stats_query *q;
    struct stats_result *result;
    unsigned sort;
    struct stats_scan detail, totals;
    unsigned detailed; /* the grouped dimensions that `totals` lacks; 0: it is not used */
    struct stats_ranking ranking, owners;
    bool pruned;                         /* the ranking */
    struct pr_map top[STATS_DIMENSIONS]; /* the names that are shown */
    struct pr_map rows;
    size_t rows_cap;
    struct row *other;
    struct pr_buf key;
};

struct stats_point sched_stats_point_of(const struct stats_figures *f)
{
    struct stats_point p;
    memcpy(p.counts, f->of, sizeof p.counts);
    p.counts[STATS_ACCEPTED] += f->of[STATS_MOVED_IN];
    p.counts[STATS_ACCEPTED] -= PR_MIN(p.counts[STATS_ACCEPTED], f->of[STATS_MOVED_OUT]);
    for (size_t i = 0; i < STATS_PERCENTILES; i++)
        p.delay_ms[i] = sched_stats_percentile_ms(f, sched_stats_percents[i]);
    return p;
}

/* ---- rows ---- */

static struct row *row_named(struct run *r, struct pr_slice key)
{
    struct stats_result *result = r->result;
    struct row *row = pr_map_get_str(&r->rows, key);
    if (row != NULL)
        return row;
    row = pr_arena_zalloc(&result->arena, sizeof *row);
    row->key = pr_arena_dup(&result->arena, key);
    row->shown.names = sched_stats_group_names(r->q->grouped, row->key);
    row->period = r->q->series ? pr_arena_zalloc(&result->arena, sizeof *row->period) : &row->shown.total;
    (void)pr_map_put_str(&r->rows, key, row);
    PR_ARRAY_GROW(result->rows, result->n_rows, r->rows_cap, 16);
    result->rows[result->n_rows++] = &row->shown;
    return row;
}

/* The row in which a cell is shown, if its names in the `unknown` dimensions are left out. */
static struct row *row_of(struct run *r, struct stats_names names, unsigned unknown)
{
    const struct stats_query *q = r->q;
    if (q->top == 0) {
        struct row *row =
            unknown != 0 ? NULL : pr_map_get_str(&r->rows, sched_stats_group_key(q->grouped, &names, &r->key));
        return row != NULL ? row : r->other;
    }
    for (unsigned d = 0; d < STATS_DIMENSIONS; d++)
        if ((q->grouped >> d & 1) != 0 && ((unknown >> d & 1) != 0 || pr_map_get_str(&r->top[d], names.of[d]) == NULL))
            names.of[d] = PR_SLICE_LIT(STATS_OTHER);
    return row_named(r, sched_stats_group_key(q->grouped, &names, &r->key));
}

static void choose_top(struct run *r, enum stats_dimension d)
{
    struct stats_ranking names = {.grouped = 1U << d, .owned_by = d};
    for (size_t i = 0; i < r->ranking.n; i++) {
        struct stats_names all = sched_stats_group_names(r->q->grouped, r->ranking.groups[i]->key);
        sched_stats_ranking_add(&names, &all, r->ranking.groups[i]->weight);
    }
    sched_stats_ranking_sort(&names, r->q->top);
    for (size_t i = 0; i < PR_MIN(names.n, r->q->top); i++)
        (void)pr_map_put_str(&r->top[d], names.groups[i]->owner, r);
    sched_stats_ranking_fini(&names);
}

/* Returns how many of the ranking's first groups the second pass may need. */
static size_t choose_rows(struct run *r)
{
    const struct stats_query *q = r->q;
    struct stats_names other;
    for (unsigned d = 0; d < STATS_DIMENSIONS; d++) {
        other.of[d] = PR_SLICE_LIT(STATS_OTHER);
        if (q->top > 0 && (q->grouped >> d & 1) != 0)
            choose_top(r, d);
    }
    r->other = row_named(r, sched_stats_group_key(q->grouped, &other, &r->key));
    r->other->shown.other = q->grouped != 0;
    if (q->top > 0)
        return r->ranking.n;
    size_t n = q->limit == 0 ? r->ranking.n : PR_MIN(r->ranking.n, q->limit);
    sched_stats_ranking_sort(&r->ranking, n);
    for (size_t i = 0; i < n; i++)
        (void)row_named(r, r->ranking.groups[i]->key);
    return n;
}

/* Lets the second pass seek the tenants or sources that it needs. */
static void narrow_detail(struct run *r, size_t n_groups)
{
    enum stats_dimension d = r->ranking.owned_by;
    if (r->pruned || (d != STATS_TENANT && d != STATS_SOURCE))
        return;
    for (size_t i = 0; r->detailed != 0 && i < n_groups; i++) {
        const struct stats_group *g = r->ranking.groups[i];
        struct stats_names names = sched_stats_group_names(r->q->grouped, g->key);
        if (row_of(r, names, 0) == row_of(r, names, r->detailed))
            continue;
        if (g->shared)
            return;
        names.of[d] = g->owner;
        sched_stats_ranking_add(&r->owners, &names, 0);
    }
    struct pr_slice *wanted = pr_arena_alloc(&r->owners.arena, (r->owners.n + 1) * sizeof *wanted);
    for (size_t i = 0; i < r->owners.n; i++)
        wanted[i] = r->owners.groups[i]->owner;
    r->detail.wanted = wanted;
    r->detail.n_wanted = r->owners.n;
}

/* ---- the passes ---- */

static void on_ranked(void *data, const struct stats_names *names, struct pr_slice figures)
{
    struct run *r = data;
    sched_stats_ranking_add(&r->ranking, names, sched_stats_figures_weight(figures, r->sort));
    if (r->ranking.n > STATS_GROUPS_MAX && (r->q->grouped & UNBOUNDED) != 0) {
        sched_stats_ranking_prune(&r->ranking, STATS_GROUPS_MAX / 2);
        r->pruned = true;
    }
    if (r->detailed == 0 && !r->pruned) /* then "(other)" is summed, so all are needed again */
        sched_stats_ranking_add(&r->owners, names, 0);
}

static void on_total(void *data, const struct stats_names *names, struct pr_slice figures)
{
    struct run *r = data;
    sched_stats_figures_add(row_of(r, *names, r->detailed)->period, figures);
}

static void on_detail(void *data, const struct stats_names *names, struct pr_slice figures)
{
    struct run *r = data;
    struct row *row = row_of(r, *names, 0), *rest = r->detailed == 0 ? NULL : row_of(r, *names, r->detailed);
    if (row == rest)
        return;
    sched_stats_figures_add(row->period, figures);
    if (rest != NULL)
        sched_stats_figures_subtract(rest->period, figures);
}

static int sum_period(struct run *r, struct stats_snapshot *s, uint64_t from_s, uint64_t to_s)
{
    if (r->detailed != 0)
        PR_TRY(sched_stats_snapshot_scan(s, &r->totals, from_s, to_s));
    return sched_stats_snapshot_scan(s, &r->detail, from_s, to_s);
}

static int end_point(struct stats_result *result, size_t point)
{
    if (result->n_rows * result->n_points > STATS_POINTS_MAX)
        return PR_ETOOBIG;
    for (size_t i = 0; i < result->n_rows; i++) {
        struct row *row = pr_container_of(result->rows[i], struct row, shown);
        if (row->shown.points == NULL)
            row->shown.points = pr_arena_zalloc(&result->arena, result->n_points * sizeof *row->shown.points);
        row->shown.points[point] = sched_stats_point_of(row->period);
        sched_stats_figures_sum(&row->shown.total, row->period);
        *row->period = (struct stats_figures){0};
    }
    return 0;
}

static int read_rows(struct run *r, struct stats_snapshot *s)
{
    const struct stats_coverage c = sched_stats_snapshot_covers(s);
    struct stats_scan ranking = r->detail;
    ranking.on_cell = on_ranked;
    PR_TRY(sched_stats_snapshot_scan(s, &ranking, c.from_s, c.to_s));
    r->result->n_groups = r->pruned ? STATS_GROUPS_MAX : r->ranking.n;
    narrow_detail(r, choose_rows(r));
    if (!r->q->series)
        return sum_period(r, s, c.from_s, c.to_s);
    while (sched_stats_snapshot_edge(s, r->result->n_points) < c.to_s)
        r->result->n_points++;
    r->result->times_s = pr_arena_alloc(&r->result->arena, (r->result->n_points + 1) * sizeof(uint64_t));
    for (size_t i = 0; i < r->result->n_points; i++) {
        r->result->times_s[i] = sched_stats_snapshot_edge(s, i);
        PR_TRY(sum_period(r, s, r->result->times_s[i], sched_stats_snapshot_edge(s, i + 1)));
        PR_TRY(end_point(r->result, i));
    }
    return 0;
}

static int largest_first(const void *a, const void *b)
{
    const struct row *x = pr_container_of(*(struct stats_row *const *)a, struct row, shown);
    const struct row *y = pr_container_of(*(struct stats_row *const *)b, struct row, shown);
    if (x->shown.other != y->shown.other)
        return x->shown.other ? 1 : -1;
    if (x->weight != y->weight)
        return x->weight > y->weight ? -1 : 1;
    return pr_slice_cmp(x->key, y->key);
}

static void finish(struct run *r)
{
    struct stats_result *result = r->result;
    size_t kept = 0;
    for (size_t i = 0; i < result->n_rows; i++) {
        struct row *row = pr_container_of(result->rows[i], struct row, shown);
        const struct stats_point total = sched_stats_point_of(&row->shown.total);
        const uint64_t *of = row->shown.total.of;
        bool empty = r->q->grouped != 0 && of[STATS_OPENED_WITH_MACHINES] + of[STATS_CLICKED_WITH_MACHINES] == 0;
        for (unsigned k = 0; k < STATS_COUNTS; k++) {
            row->weight += (r->sort >> k & 1) * total.counts[k];
            empty = empty && total.counts[k] == 0;
        }
        sched_stats_figures_sum(&result->total, &row->shown.total);
        if (!empty)
            result->rows[kept++] = &row->shown;
    }
    result->n_rows = kept;
    if (kept > 0)
        qsort(result->rows, kept, sizeof *result->rows, largest_first);
}

static int plan(struct run *r)
{
    const struct stats_query *q = r->q;
    unsigned filtered = q->of.filter.dimensions, open = q->grouped & ~filtered;
    r->sort = q->sort != 0 ? q->sort : STATS_ATTEMPTS;
    r->sort |= (r->sort >> STATS_ACCEPTED & 1) << STATS_MOVED_IN;
    r->detail = (struct stats_scan){sched_stats_cube_for(q->of.subject, filtered, q->grouped), &q->of.filter,
                                    .on_cell = on_detail, .data = r};
    if (r->detail.cube == STATS_CUBES)
        return PR_EINVAL;
    r->detailed = open & ((open & OF_TENANTS) != 0 ? OF_TENANTS : 1U << STATS_SOURCE);
    r->totals = (struct stats_scan){sched_stats_cube_for(q->of.subject, filtered, open & ~r->detailed), &q->of.filter,
                                    .on_cell = on_total, .data = r};
    if (r->totals.cube == r->detail.cube)
        r->detailed = 0;
    const struct stats_cube *cube = &sched_stats_cubes[r->detail.cube];
    unsigned depth = sched_stats_scan_depth(&r->detail);
    bool is_narrow = depth == cube->n || (filtered >> STATS_TENANT & 1) != 0;
    r->ranking =
        (struct stats_ranking){.grouped = q->grouped, .owned_by = is_narrow ? STATS_TEXT : cube->dimensions[depth]};
    r->owners = (struct stats_ranking){.grouped = 1U << r->ranking.owned_by, .owned_by = r->ranking.owned_by};
    return 0;
}

int sched_stats_query(struct stage *zero, const struct stats_query *q, struct stats_result *ret)
{
    struct run r = {.q = q, .result = ret};
    struct stats_snapshot *s;
    *ret = (struct stats_result){0};
    PR_TRY(plan(&r));
    int rc = sched_stats_snapshot_open(zero, &q->of, q->series ? q->step : STATS_MINUTE, &s);
    if (rc == 0)
        rc = read_rows(&r, s);
    finish(&r);
    ret->covers = sched_stats_snapshot_covers(s);
    ret->covers.bounded = ret->covers.bounded || r.pruned;
    sched_stats_ranking_fini(&r.ranking);
    sched_stats_ranking_fini(&r.owners);
    for (unsigned d = 0; d < STATS_DIMENSIONS; d++)
        pr_map_fini(&r.top[d]);
    pr_map_fini(&r.rows);
    pr_buf_fini(&r.key);
    return sched_stats_snapshot_close(s, rc);
}

void sched_stats_result_fini(struct stats_result *r)
{
    pr_free(r->rows);
    pr_arena_fini(&r->arena);
}
