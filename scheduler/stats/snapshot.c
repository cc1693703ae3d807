/* The journal is copied at the start. Segments are not, because a replaced one stays for a while (merger.c). */
#include "scheduler/stats/snapshot.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "scheduler/storage/queue/rows.h"

enum { OPEN_TRIES = 20 };

struct stats_snapshot {
    struct stage *zero;
    const struct stats_selection *of;
    struct stats_coverage covers;
    enum stats_tier step;
    struct stats_head head;
    struct stats_catalog catalog;
    struct stats_cells journal; /* what the selection matches, in the order of time */
    struct pr_buf key;
};

static inline bool matches(const struct stats_filter *f, const struct stats_names *names)
{
    for (unsigned left = f->dimensions; left != 0; left &= left - 1) {
        int d = __builtin_ctz(left);
        if (!pr_slice_eq(f->names.of[d], names->of[d]))
            return false;
    }
    return true;
}

static bool is_of_another_tenant(const struct stats_filter *f, struct pr_slice key)
{
    return (f->dimensions >> STATS_TENANT & 1) != 0 && !sched_stats_fact_is_of(key, f->names.of[STATS_TENANT]);
}

static bool keep_journal_cell(void *data, struct stats_cell cell)
{
    struct stats_snapshot *s = data;
    struct stats_fact fact;
    if (is_of_another_tenant(&s->of->filter, cell.key))
        return true;
    if (!sched_stats_fact_read(cell.key, &fact))
        return false;
    if (fact.subject == s->of->subject && fact.time_s >= s->covers.from_s && fact.time_s < s->covers.to_s &&
        matches(&s->of->filter, &fact.names))
        sched_stats_cells_add(&s->journal, cell);
    return true;
}

/* Mail that waits is treated as a fact of this minute. */
static bool keep_waiting_cell(void *data, struct stats_cell cell)
{
    struct stats_snapshot *s = data;
    struct stats_fact fact;
    if (is_of_another_tenant(&s->of->filter, cell.key))
        return true;
    if (!sched_stats_fact_read(cell.key, &fact))
        return false;
    fact.time_s = s->of->now_s;
    sched_stats_fact_key(&fact, &s->key);
    return keep_journal_cell(s, (struct stats_cell){pr_buf_slice(&s->key), cell.figures});
}

static bool keep_waiting(void *data, const struct pr_row *row)
{
    struct stats_snapshot *s = data;
    if (row->waiting.counted_s + STATS_WAITING_VALID_S > s->of->now_s && row->waiting.counted_s >= s->of->not_before_s)
        (void)!sched_stats_pages_read(row->waiting.page, PR_SLICE_LIT(""), keep_waiting_cell, s);
    return true;
}

static struct stats_coverage whole_periods(const struct stats_selection *of, enum stats_tier step)
{
    uint64_t first_s = PR_MAX(of->from_s, sched_stats_horizon_s(STATS_DAY, of->now_s));
    uint64_t last_s = of->to_s == 0 ? of->now_s : PR_MIN(of->to_s - 1, of->now_s);
    if (last_s < first_s)
        return (struct stats_coverage){.from_s = first_s, .to_s = first_s};
    enum stats_tier first = PR_MAX(step, sched_stats_finest_tier(first_s, of->now_s));
    enum stats_tier last = PR_MAX(step, sched_stats_finest_tier(last_s, of->now_s));
    return (struct stats_coverage){.from_s = sched_stats_period_start(first, first_s),
                                   .to_s = sched_stats_period_start(last, last_s) + sched_stats_period_s(last)};
}

/* The nearest time that the stored periods can tell, so that adjacent ranges count nothing twice. */
static uint64_t nearest_edge(const struct stats_snapshot *s, uint64_t time_s)
{
    enum stats_tier tier = sched_stats_finest_tier(time_s, s->of->now_s);
    if (s->step == STATS_HOUR)
        tier = PR_MAX(tier, s->step);
    return sched_stats_period_start(tier, time_s + sched_stats_period_s(tier) / 2);
}

static struct stats_coverage local_days(const struct stats_snapshot *s)
{
    const struct stats_selection *of = s->of;
    uint64_t step_s = sched_stats_period_s(s->step), from_s = nearest_edge(s, of->from_s);
    uint64_t end_s = of->now_s + step_s - (of->now_s - (s->step == STATS_DAY ? of->from_s : 0)) % step_s;
    return (struct stats_coverage){.from_s = from_s,
                                   .to_s = of->to_s == 0 ? end_s : PR_MIN(nearest_edge(s, of->to_s), end_s)};
}

uint64_t sched_stats_snapshot_edge(const struct stats_snapshot *s, size_t i)
{
    uint64_t origin_s = s->of->local_days ? s->of->from_s : s->covers.from_s;
    return PR_MIN(nearest_edge(s, origin_s + i * sched_stats_period_s(s->step)), s->covers.to_s);
}

int sched_stats_snapshot_open(struct stage *zero, const struct stats_selection *of, enum stats_tier step,
                              struct stats_snapshot **ret)
{
    struct stats_snapshot *s = *ret = pr_new(struct stats_snapshot);
    *s = (struct stats_snapshot){.zero = zero, .of = of, .step = step};
    s->covers = of->local_days ? local_days(s) : whole_periods(of, step);
    int rc = PR_EAGAIN;
    for (unsigned i = 0; rc == PR_EAGAIN && i < OPEN_TRIES; i++) {
        sched_stats_catalog_fini(&s->catalog);
        sched_stats_cells_fini(&s->journal);
        PR_TRY(sched_stats_read_catalog(zero, &s->head, &s->catalog));
        uint64_t offset = s->catalog.journal_from;
        rc = sched_stats_read_journal(zero, &offset, s->head.journal_end, keep_journal_cell, s);
    }
    if (rc == 0)
        rc = pr_rows_each(zero, ROW_WAITING, "", keep_waiting, s);
    sched_stats_cells_sort(&s->journal);
    s->covers.sample_data = s->head.sample_data;
    s->covers.missed_events = s->head.missed_events;
    return rc;
}

struct stats_coverage sched_stats_snapshot_covers(const struct stats_snapshot *s) { return s->covers; }

static int check_segments(const struct stats_snapshot *s)
{
    struct stats_head head;
    struct stats_catalog now;
    struct pr_map serials = {0};
    int rc = sched_stats_read_catalog(s->zero, &head, &now);
    for (size_t i = 0; i < now.n; i++)
        (void)pr_map_put(&serials, now.items[i].serial, &now.items[i]);
    for (size_t i = 0; rc == 0 && i < s->catalog.n; i++)
        if (s->catalog.items[i].state != STATS_UNUSED && pr_map_get(&serials, s->catalog.items[i].serial) == NULL)
            rc = PR_EAGAIN;
    pr_map_fini(&serials);
    sched_stats_catalog_fini(&now);
    return rc;
}

int sched_stats_snapshot_close(struct stats_snapshot *s, int rc)
{
    if (rc == 0)
        rc = check_segments(s);
    sched_stats_catalog_fini(&s->catalog);
    sched_stats_cells_fini(&s->journal);
    pr_buf_fini(&s->key);
    pr_free(s);
    return rc;
}

/* ---- scanning ---- */

struct reading {
    const struct stats_scan *scan;
    struct stats_names names;
    size_t wanted, wanted_at; /* the next of the scan's names, and where a key has it; 0: all cells are wanted */
};

static bool is_wanted(struct reading *r, struct pr_slice key)
{
    struct pr_slice rest, name = pr_slice_cut(pr_slice_from(key, r->wanted_at), '\0', &rest);
    int order = 1;
    while (r->wanted < r->scan->n_wanted && (order = pr_slice_cmp(r->scan->wanted[r->wanted], name)) < 0)
        r->wanted++;
    return order == 0;
}

static bool pass_on(void *data, struct stats_cell cell)
{
    struct reading *r = data;
    if (r->wanted_at != 0 && !is_wanted(r, cell.key))
        return true;
    if (!sched_stats_key_read(cell.key, &r->names))
        return false;
    if (matches(r->scan->filter, &r->names))
        r->scan->on_cell(r->scan->data, &r->names, cell.figures);
    return true;
}

unsigned sched_stats_scan_depth(const struct stats_scan *scan)
{
    const struct stats_cube *cube = &sched_stats_cubes[scan->cube];
    unsigned depth = 0;
    while (depth < cube->n && (scan->filter->dimensions >> cube->dimensions[depth] & 1) != 0)
        depth++;
    return depth;
}

static int scan_segment(struct stats_snapshot *s, const struct stats_scan *scan, const struct stats_segment *segment)
{
    struct reading r = {.scan = scan};
    struct stats_names prefix = scan->filter->names;
    unsigned depth = sched_stats_scan_depth(scan);
    bool seeks =
        scan->wanted != NULL && scan->n_wanted * STATS_PAGE_BYTES < segment->bytes / 4; /* a cube's usual part */
    s->covers.bounded = s->covers.bounded || (segment->trimmed >> scan->cube & 1) != 0;
    for (size_t i = 0; i < (seeks ? scan->n_wanted : 1); i++) {
        if (seeks)
            prefix.of[sched_stats_cubes[scan->cube].dimensions[depth]] = scan->wanted[i];
        sched_stats_key(scan->cube, &prefix, depth + seeks, &s->key);
        r.wanted_at = scan->wanted != NULL && !seeks ? s->key.len : 0;
        PR_TRY(sched_stats_read_segment(s->zero, segment->serial, pr_buf_slice(&s->key), pass_on, &r));
    }
    return 0;
}

static void scan_journal(struct stats_snapshot *s, const struct stats_scan *scan, uint64_t from_s, uint64_t to_s)
{
    struct stats_fact fact = {.time_s = from_s};
    size_t i = 0;
    sched_stats_fact_key(&fact, &s->key);
    for (size_t high = s->journal.n; i < high;) {
        size_t middle = (i + high) / 2;
        if (pr_slice_cmp(s->journal.items[middle].key, pr_buf_slice(&s->key)) < 0)
            i = middle + 1;
        else
            high = middle;
    }
    for (; i < s->journal.n && sched_stats_fact_read(s->journal.items[i].key, &fact) && fact.time_s < to_s; i++)
        if (matches(scan->filter, &fact.names))
            scan->on_cell(scan->data, &fact.names, s->journal.items[i].figures);
}

/* A range that reaches the present can use periods that have not ended. */
static enum stats_tier longest_period(uint64_t from_s, uint64_t to_s, uint64_t now_s)
{
    enum stats_tier tier = STATS_TIERS - 1;
    while (tier > STATS_MINUTE &&
           (from_s % sched_stats_period_s(tier) != 0 || (to_s <= now_s && from_s + sched_stats_period_s(tier) > to_s)))
        tier--;
    return tier;
}

static int by_name(const void *a, const void *b)
{
    return pr_slice_cmp(*(const struct pr_slice *)a, *(const struct pr_slice *)b);
}

int sched_stats_snapshot_scan(struct stats_snapshot *s, const struct stats_scan *scan, uint64_t from_s, uint64_t to_s)
{
    from_s = PR_MAX(from_s, s->of->not_before_s);
    size_t i = sched_stats_catalog_seek(&s->catalog, from_s);
    if (scan->wanted != NULL)
        qsort(scan->wanted, scan->n_wanted, sizeof *scan->wanted, by_name);
    scan_journal(s, scan, from_s, to_s);
    while (from_s < to_s) {
        enum stats_tier tier = longest_period(from_s, to_s, s->of->now_s);
        from_s += sched_stats_period_s(tier);
        for (; i < s->catalog.n && s->catalog.items[i].start_s < PR_MIN(from_s, to_s); i++) {
            const struct stats_segment *x = &s->catalog.items[i];
            if (x->state == STATS_OPEN ? x->tier <= tier : x->state == STATS_ROLLED_UP && x->tier == tier)
                PR_TRY(scan_segment(s, scan, x));
        }
    }
    return 0;
}
