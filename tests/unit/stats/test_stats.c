/* The statistics on a state machine in memory, under a virtual clock, against a plain list of what has happened. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/rng.h"
#include "scheduler/stats/core/tally.h"
#include "scheduler/stats/merger.h"
#include "scheduler/stats/query.h"
#include "tests/unit/queue/fsm_fixture.h"

#define BIT(d) (1U << STATS_##d)
enum { HOUR = 3600, DAY = 24 * HOUR, OUTCOMES_MAX = 20000 };

struct trial {
    struct world *w;
    struct pr_rng rng;
    struct pr_arena arena;
    uint64_t now_s, size_bytes, memory_bytes, position, written;
    bool has_faults;
    struct stats_outcome all[OUTCOMES_MAX];
    size_t n;
};

static uint64_t below(struct trial *t, uint64_t n) { return pr_rng_below(&t->rng, n); }

static struct trial *trial_new(uint64_t seed, uint64_t size_bytes)
{
    struct trial *t = pr_new(struct trial);
    t->w = world_new(false);
    t->now_s = NOW0 / 1000;
    t->size_bytes = size_bytes;
    pr_rng_init(&t->rng, seed);
    return t;
}

static void trial_free(struct trial *t)
{
    world_free(t->w);
    pr_arena_fini(&t->arena);
    pr_free(t);
}

static struct pr_slice name(struct trial *t, uint64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "n%u", (unsigned)number);
    return pr_arena_dup(&t->arena, pr_slice_str(number == 0 ? "" : text));
}

/* The command is applied twice, as after a change of leader. Tenants with low numbers send most. */
static void happen(struct trial *t, size_t n, uint64_t tenants, uint64_t late_s)
{
    struct stats_tally tally = {0};
    struct pr_buf row = {0};
    for (size_t i = 0; i < n; i++) {
        struct stats_outcome *o = &t->all[t->n++];
        uint64_t tenant = 1 + i % tenants;
        *o = (struct stats_outcome){.time_s = t->now_s - below(t, late_s + 1), .delay_ms = below(t, 100000)};
        for (unsigned d = 0; d < STATS_PUBLIC_DIMENSIONS; d++)
            o->names.of[d] = name(t, d == STATS_TENANT ? tenant : below(t, 3));
        o->counts[STATS_DELIVERED] = 100000 / tenant;
        o->counts[below(t, STATS_COUNTS)]++;
        sched_stats_tally_outcome(&tally, o);
    }
    sched_stats_cells_sort(&tally.cells);
    (void)sched_stats_cells_page(&tally.cells, 0, SIZE_MAX, &row);
    const struct cmd c = {.type = CMD_STATS,
                          .stats = {CMD_STATS_EVENTS, 3, t->position, t->position + n, .bytes = pr_buf_slice(&row)}};
    world_do(t->w, &c);
    world_do(t->w, &c);
    t->position += n;
    sched_stats_tally_fini(&tally);
    pr_buf_fini(&row);
}

static int merge_step(struct trial *t);

/* A command may be lost, its answer may be lost, or another leader may act first. */
static int commit(void *data, const struct cmd *c)
{
    struct trial *t = data;
    uint64_t fate = t->has_faults ? below(t, 16) : 16;
    t->written += c->stats.bytes.len;
    if (fate == 2)
        (void)merge_step(t);
    if (fate != 0)
        world_do(t->w, c);
    return fate < 2 ? PR_ETIMEOUT : 0;
}

static int merge_step(struct trial *t)
{
    return sched_stats_merge_step(&(struct stats_merger){pr_fsm_stage(t->w->fsm), t->size_bytes, t->now_s, t->now_s,
                                                         pr_rng_next(&t->rng), true, commit, t,
                                                         .memory_bytes = t->memory_bytes});
}

static void pass(struct trial *t, uint64_t seconds)
{
    t->now_s += seconds;
    for (int rc; (rc = merge_step(t)) != PR_ENOTFOUND;)
        assert_true(rc == 0 || rc == PR_ETIMEOUT);
}

static bool same_names(unsigned dimensions, const struct stats_names *a, const struct stats_names *b)
{
    for (unsigned d = 0; d < STATS_DIMENSIONS; d++)
        if ((dimensions >> d & 1) != 0 && !pr_slice_eq(a->of[d], b->of[d]))
            return false;
    return true;
}

/* With `top`, a name that no row shows is "(other)". Otherwise a group that no row shows is the last row. */
static size_t row_for(const struct stats_query *q, const struct stats_result *r, struct stats_names names)
{
    for (unsigned d = 0; q->top > 0 && d < STATS_DIMENSIONS; d++) {
        bool shown = false;
        for (size_t i = 0; i < r->n_rows; i++)
            shown = shown || same_names(1U << d, &names, &r->rows[i]->names);
        names.of[d] = shown ? names.of[d] : PR_SLICE_LIT(STATS_OTHER);
    }
    for (size_t i = 0; i < r->n_rows; i++)
        if (r->rows[i]->other || same_names(q->grouped, &names, &r->rows[i]->names))
            return i;
    fail_msg("no row has this mail");
    return 0;
}

/* Takes each outcome out of the result, of which nothing may remain. Returns whether it was bounded. */
static bool check(struct trial *t, struct stats_query q)
{
    static const struct stats_figures nothing;
    struct stats_result r;
    q.of.now_s = t->now_s;
    assert_int_equal(sched_stats_query(pr_fsm_stage(t->w->fsm), &q, &r), 0);
    assert_true(r.covers.from_s <= q.of.from_s && r.covers.to_s >= (q.of.to_s == 0 ? t->now_s : q.of.to_s));
    assert_true(q.top > 0 || r.n_rows == PR_MIN(r.n_groups, q.limit + 1) || q.grouped == 0);
    for (const struct stats_outcome *o = t->all; o < t->all + t->n; o++) {
        if (o->time_s < r.covers.from_s || o->time_s >= r.covers.to_s ||
            !same_names(q.of.filter.dimensions, &q.of.filter.names, &o->names))
            continue;
        struct stats_row *row = r.rows[row_for(&q, &r, o->names)];
        for (unsigned k = 0; k < STATS_COUNTS; k++) {
            row->total.of[k] -= o->counts[k];
            if (q.series)
                row->points[(o->time_s - r.covers.from_s) / sched_stats_period_s(q.step)].counts[k] -= o->counts[k];
        }
        row->total.of[sched_stats_delay_figure(o->delay_ms)] -= o->counts[STATS_DELIVERED];
        row->total.of[STATS_BOUNCES] -= o->counts[STATS_BOUNCED] + o->counts[STATS_BOUNCED_LATER];
    }
    for (size_t i = 0; i < r.n_rows; i++) {
        assert_memory_equal(&r.rows[i]->total, &nothing, sizeof nothing);
        for (size_t k = 0; k < r.n_points; k++)
            assert_memory_equal(r.rows[i]->points[k].counts, &nothing, sizeof r.rows[i]->points[k].counts);
    }
    sched_stats_result_fini(&r);
    return r.covers.bounded;
}

static uint64_t some_time(struct trial *t, uint64_t most_s) { return 1 + below(t, most_s >> below(t, 14)); }

static struct stats_query some_query(struct trial *t, uint64_t age_s)
{
    const struct stats_cube *cube = &sched_stats_cubes[below(t, 8)];
    struct stats_query q = {
        .of.from_s = t->now_s - age_s, .series = below(t, 2), .limit = 1 + below(t, 6), .top = below(t, 2) * 2};
    q.of.to_s = below(t, 2) * (t->now_s - below(t, age_s));
    q.step = sched_stats_finest_tier(q.of.from_s, t->now_s);
    q.step += q.step < STATS_DAY && below(t, 2) == 0;
    for (unsigned i = 0; i < cube->n; i++) {
        if (below(t, 4) == 0)
            stats_filter_by(&q.of.filter, cube->dimensions[i], name(t, below(t, 3)));
        q.grouped |= (unsigned)below(t, 2) << cube->dimensions[i];
    }
    return q;
}

static void test_any_query_is_exact_through_faults_and_late_events(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct trial *t = trial_new(seed, 1ULL << 32);
        print_message("seed %u\n", (unsigned)seed);
        t->has_faults = true;
        for (unsigned round = 0; round < 150; round++) {
            happen(t, 5, 5, below(t, 4) == 0 ? some_time(t, 50 * DAY) : 0);
            t->now_s += some_time(t, 50 * DAY);
            for (uint64_t steps = below(t, 14); steps > 0; steps--)
                (void)merge_step(t);
            if (below(t, 20) == 0)
                world_reopen(t->w);
            for (unsigned i = 0; i < 3; i++)
                assert_false(check(t, some_query(t, some_time(t, 399 * DAY))));
        }
        pass(t, 500 * DAY);
        pass(t, HOUR);
        world_reopen(t->w);
        assert_int_equal(count_rows(t->w, STATS_FAMILY), 1); /* the catalog */
        trial_free(t);
    }
}

static void test_many_tenants_are_found_by_seeking(void **state)
{
    (void)state;
    struct trial *t = trial_new(4, 1ULL << 36);
    for (unsigned i = 0; i < 2; i++) {
        happen(t, 3000, 1500, 0);
        pass(t, HOUR);
    }
    for (unsigned i = 0; i < 60; i++)
        assert_false(check(t, some_query(t, 3 * HOUR)));
    trial_free(t);
}

static void test_beyond_the_bound_small_tenants_are_other(void **state)
{
    (void)state;
    struct trial *t = trial_new(5, 16 << 20);
    struct stats_head head;
    struct stats_catalog catalog;
    happen(t, 5000, 5000, 0);
    pass(t, 3 * DAY);
    struct stats_query q = {
        .of.from_s = t->now_s - 5 * DAY, .grouped = BIT(TENANT), .series = true, .step = STATS_DAY, .limit = 20};
    assert_true(check(t, q));
    q.grouped = BIT(PROVIDER) | BIT(CLASS);
    assert_false(check(t, q));
    assert_int_equal(sched_stats_read_catalog(pr_fsm_stage(t->w->fsm), &head, &catalog), 0);
    for (const struct stats_segment *s = catalog.items; s < catalog.items + catalog.n; s++)
        assert_true(s->state == STATS_UNUSED || s->bytes <= sched_stats_segment_limit(s, t->size_bytes) * 102 / 100);
    sched_stats_catalog_fini(&catalog);
    trial_free(t);
}

/* Each has a campaign, a domain and a refusal of its own. */
static void defer_many(struct trial *t, const char *tenant, unsigned from, unsigned n, uint64_t each)
{
    struct stats_tally tally = {0};
    struct pr_buf row = {0};
    for (unsigned i = from; i < from + n; i++) {
        struct stats_outcome o = {.time_s = t->now_s, .counts[STATS_DEFERRED] = each, .pattern = name(t, i)};
        o.names.of[STATS_TENANT] = pr_slice_str(tenant);
        o.names.of[STATS_CAMPAIGN] = o.names.of[STATS_DOMAIN] = o.pattern;
        sched_stats_tally_outcome(&tally, &o);
    }
    sched_stats_cells_sort(&tally.cells);
    (void)sched_stats_cells_page(&tally.cells, 0, SIZE_MAX, &row);
    world_do(t->w, &(struct cmd){.type = CMD_STATS, .stats = {CMD_STATS_ADD, .bytes = pr_buf_slice(&row)}});
    sched_stats_tally_fini(&tally);
    pr_buf_fini(&row);
}

static struct stats_result names_of(struct trial *t, enum stats_dimension of, struct pr_slice who,
                                    enum stats_dimension by)
{
    struct stats_query q = {.of = {.from_s = t->now_s - 5 * DAY, .now_s = t->now_s}, .grouped = 1U << by, .limit = 50};
    struct stats_result r;
    q.of.subject = by >= STATS_REFUSAL ? STATS_OF_REFUSALS : STATS_OF_MAIL;
    stats_filter_by(&q.of.filter, of, who);
    assert_int_equal(sched_stats_query(pr_fsm_stage(t->w->fsm), &q, &r), 0);
    return r;
}

static void test_a_flood_of_names_leaves_those_of_other_tenants(void **state)
{
    static const enum stats_dimension by[] = {STATS_CAMPAIGN, STATS_DOMAIN, STATS_REFUSAL};
    (void)state;
    for (int small_memory = 0; small_memory < 2; small_memory++) {
        struct trial *t = trial_new(1, small_memory ? 1ULL << 32 : 8 << 20);
        t->memory_bytes = small_memory ? 4 << 20 : 0;
        defer_many(t, "quiet", 1, 5, 1);
        defer_many(t, "loud", 100, 3000, 9);
        pass(t, 0);
        pass(t, 3 * DAY);
        for (size_t d = 0; d < PR_ARRAY_LEN(by); d++) {
            struct stats_result r = names_of(t, STATS_TENANT, PR_SLICE_LIT("quiet"), by[d]);
            assert_true(r.covers.bounded);
            assert_int_equal(r.n_groups, 5);
            for (size_t i = 0; by[d] == STATS_REFUSAL && i < r.n_rows; i++) {
                struct stats_result text = names_of(t, STATS_REFUSAL, r.rows[i]->names.of[STATS_REFUSAL], STATS_TEXT);
                assert_int_equal(text.n_groups, 1);
                sched_stats_result_fini(&text);
            }
            sched_stats_result_fini(&r);
        }
        trial_free(t);
    }
}

static void test_a_query_ranks_only_so_many_campaigns(void **state)
{
    enum { STEP = 2000 };
    struct trial *t = trial_new(1, 1ULL << 32);
    (void)state;
    defer_many(t, "loud", 1, 1, 7);
    for (unsigned i = 0; i <= STATS_GROUPS_MAX; i += STEP)
        defer_many(t, "loud", 2 + i, STEP, 1);
    struct stats_result r = names_of(t, STATS_TENANT, PR_SLICE_LIT("loud"), STATS_CAMPAIGN);
    assert_true(r.covers.bounded && r.n_groups == STATS_GROUPS_MAX);
    assert_int_equal(r.rows[0]->total.of[STATS_DEFERRED], 7);
    assert_int_equal(r.total.of[STATS_DEFERRED], 7 + STATS_GROUPS_MAX + STEP);
    sched_stats_result_fini(&r);
    trial_free(t);
}

static void count_cell(void *data, const struct stats_names *names, struct pr_slice figures)
{
    (void)names;
    (void)figures;
    ++*(unsigned *)data;
}

static void test_wanted_names_may_come_in_any_order(void **state)
{
    (void)state;
    struct trial *t = trial_new(8, 1ULL << 32);
    struct stats_snapshot *s;
    struct pr_slice wanted[] = {name(t, 5), name(t, 1), name(t, 3)};
    unsigned found = 0;
    const struct stats_selection of = {.now_s = t->now_s};
    const struct stats_scan scan = {
        sched_stats_cube_for(STATS_OF_MAIL, 0, BIT(TENANT)), &of.filter, wanted, 3, count_cell, &found};
    happen(t, 6, 6, 0);
    pass(t, 0);
    assert_int_equal(sched_stats_snapshot_open(pr_fsm_stage(t->w->fsm), &of, STATS_MINUTE, &s), 0);
    const struct stats_coverage c = sched_stats_snapshot_covers(s);
    assert_int_equal(sched_stats_snapshot_close(s, sched_stats_snapshot_scan(s, &scan, c.from_s, c.to_s)), 0);
    assert_int_equal(found, 3);
    trial_free(t);
}

static void test_late_figures_do_not_rewrite_large_segments(void **state)
{
    (void)state;
    struct trial *t = trial_new(9, 1ULL << 36);
    happen(t, 3000, 1500, 0);
    pass(t, 10 * DAY);
    uint64_t first = t->written;
    for (unsigned i = 0; i < 5; i++) {
        t->now_s -= 10 * DAY;
        happen(t, 1, 1, 0);
        pass(t, 10 * DAY);
        assert_false(check(t, some_query(t, 11 * DAY)));
    }
    assert_true(t->written - first < first / 10);
    trial_free(t);
}

static void test_all_periods_together_fit_the_size(void **state)
{
    (void)state;
    uint64_t size = 1ULL << 32, sum = 0, now_s = NOW0 / 1000;
    for (enum stats_tier tier = STATS_MINUTE; tier < STATS_TIERS; tier++)
        sum += (2 + (now_s - sched_stats_horizon_s(tier, now_s)) / sched_stats_period_s(tier)) *
               sched_stats_segment_limit(&(struct stats_segment){.tier = tier, .state = STATS_ROLLED_UP}, size);
    assert_in_range(sum * 100 / size, 90, 95);
}

static void test_a_snapshot_knows_that_its_segments_are_gone(void **state)
{
    (void)state;
    struct trial *t = trial_new(6, 1ULL << 32);
    struct stats_snapshot *s;
    const struct stats_selection of = {.now_s = t->now_s};
    happen(t, 1, 1, 0);
    pass(t, 0);
    assert_int_equal(sched_stats_snapshot_open(pr_fsm_stage(t->w->fsm), &of, STATS_MINUTE, &s), 0);
    happen(t, 1, 1, 0);
    pass(t, 0);
    pass(t, 60);
    assert_int_equal(sched_stats_snapshot_close(s, 0), PR_EAGAIN);
    trial_free(t);
}

static void test_percentiles_are_within_an_eighth(void **state)
{
    (void)state;
    assert_int_equal(sched_stats_percentile_ms(&(struct stats_figures){0}, 50), -1);
    assert_int_equal(sched_stats_delay_figure(UINT64_MAX), STATS_FIRST - 1);
    for (uint64_t ms = 1; ms <= UINT32_MAX; ms += 1 + ms / 50) {
        struct stats_figures f = {.of = {[STATS_DELIVERED] = 100, [STATS_DELAYS] = 95}};
        f.of[sched_stats_delay_figure(ms)] = 5;
        assert_int_equal(sched_stats_percentile_ms(&f, 95), 0);
        assert_in_range(sched_stats_percentile_ms(&f, 99), ms - ms / 8, ms + ms / 8);
    }
}

/* They share a column family, in which the notes used to come last. */
static void test_notes_end_beside_the_statistics(void **state)
{
    (void)state;
    struct trial *t = trial_new(7, 1ULL << 32);
    happen(t, 1, 1, 0);
    struct cmd_note note = {PR_SLICE_LIT("key"), PR_SLICE_LIT("value"), t->w->now, t->w->now + 1000};
    world_do(t->w, &(struct cmd){.type = CMD_NOTES, .notes = {0, &note, 1}});
    assert_int_equal(count_rows(t->w, STATS_FAMILY), 1);
    trial_free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_query_is_exact_through_faults_and_late_events),
        cmocka_unit_test(test_many_tenants_are_found_by_seeking),
        cmocka_unit_test(test_beyond_the_bound_small_tenants_are_other),
        cmocka_unit_test(test_a_flood_of_names_leaves_those_of_other_tenants),
        cmocka_unit_test(test_a_query_ranks_only_so_many_campaigns),
        cmocka_unit_test(test_wanted_names_may_come_in_any_order),
        cmocka_unit_test(test_late_figures_do_not_rewrite_large_segments),
        cmocka_unit_test(test_all_periods_together_fit_the_size),
        cmocka_unit_test(test_a_snapshot_knows_that_its_segments_are_gone),
        cmocka_unit_test(test_percentiles_are_within_an_eighth),
        cmocka_unit_test(test_notes_end_beside_the_statistics),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
