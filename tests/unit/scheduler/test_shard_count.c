/* The planner edits the record while members come and go. Each simulated shard applies the record in its own time, and
 * reports what it has applied. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/wire/key_owners.h"
#include "scheduler/member/planner.h"
#include "scheduler/member/shard_count.h"

#include <cmocka.h>

enum { COPIES = 3, HOUR_MS = 3600000 };

struct simulated {
    struct wire_shard_report report; /* revision 0: it has no leader yet */
    bool open, sealed;
};

struct world {
    struct pr_arena arena;
    struct wire_cluster c;
    struct simulated shards[WIRE_SHARDS_MAX];
    struct pr_rng rng;
    char name[WIRE_MEMBERS_MAX][24];
    pr_wall now;
    uint64_t steady_ms;
    size_t silent; /* the last members */
    unsigned slow; /* a shard applies the record in one step of so many */
    bool empty, stuck /* new shards get no leader */;
};

static void keep(struct world *w, const struct wire_cluster *c)
{
    struct pr_buf stored = {0};
    pr_wire_cluster_encode(c, &stored);
    pr_arena_fini(&w->arena);
    w->arena = (struct pr_arena){0};
    assert_int_equal(pr_wire_cluster_decode(pr_arena_dup(&w->arena, pr_buf_slice(&stored)), &w->arena, &w->c), 0);
    pr_buf_fini(&stored);
}

static void apply(struct world *w, uint32_t shard)
{
    struct simulated *s = &w->shards[shard];
    const struct wire_place none = {0}, *place = shard < w->c.n_places ? &w->c.places[shard] : &none;
    bool closed = place->life == WIRE_SHARD_CLOSED;
    s->open = place->life == WIRE_SHARD_OPEN;
    s->sealed = place->sealed;
    s->report = (struct wire_shard_report){.shard = shard,
                                           .revision = w->c.revision,
                                           .may_seal = w->empty && closed && !s->sealed,
                                           .may_retire = w->empty && closed && s->sealed};
    for (size_t i = 0; i < place->n; i++)
        if (!place->replicas[i].going)
            s->report.replicas[s->report.n++] = (struct wire_replica_report){place->replicas[i].id, true, true, true};
    for (size_t i = 0; shard == 0 && i < w->c.n; i++)
        if (w->c.members[i].voter)
            s->report.replicas[s->report.n++] = (struct wire_replica_report){w->c.members[i].id, true, true, true};
}

static size_t count(const struct wire_cluster *c, uint32_t from, uint32_t end, enum wire_shard_life life)
{
    size_t n = 0;
    for (uint32_t i = from; i < end && i < c->n_places; i++)
        n += c->places[i].life == life;
    return n;
}

static size_t homes(const struct world *w, enum wire_shard_life life) { return count(&w->c, 0, w->c.n_homes, life); }

static size_t further(const struct world *w, enum wire_shard_life life)
{
    return count(&w->c, w->c.n_homes, WIRE_SHARDS_MAX, life);
}

static void check_change(const struct world *w, const struct wire_cluster *next)
{
    for (uint32_t i = 0; i < w->c.n_places; i++) {
        const struct wire_place *was = &w->c.places[i], *is = &next->places[i];
        bool retired = is->life == WIRE_SHARD_RETIRED;
        assert_false(is->sealed && (i < next->n_homes || is->life == WIRE_SHARD_OPEN));
        assert_false(is->sealed && pr_wire_key_owners_need(&next->key_owners, next->n_homes, i));
        assert_true(retired || was->life != WIRE_SHARD_RETIRED);
        assert_true(!retired || (is->n == 0 && is->sealed));
        if (retired && was->life != WIRE_SHARD_RETIRED)
            assert_true(w->shards[i].sealed && w->shards[i].report.revision >= was->life_since);
    }
    if (next->n_places > w->c.n_places)
        assert_int_equal(count(next, next->n_homes, WIRE_SHARDS_MAX, WIRE_SHARD_CLOSED), 0);
}

static void step(struct world *w)
{
    struct pr_arena arena = {0};
    struct plan *p = sched_plan_new(&w->c, &arena);
    size_t open = 0;
    for (uint32_t i = 0; i < pr_wire_shards_end(&w->c); i++) {
        struct simulated *s = &w->shards[i];
        if (pr_rng_next(&w->rng) % w->slow == 0 && !(w->stuck && s->report.revision == 0))
            apply(w, i);
        p->reports[i] = s->report.revision != 0 ? &s->report : NULL;
        open += s->open;
    }
    assert_true(open > 0);
    for (size_t i = 1; i <= w->silent; i++)
        p->nodes[p->c.n - i].silent_ms = PLAN_SILENT_MS;
    w->now.ms += HOUR_MS;
    p->now = w->now;
    p->steady_ms = w->steady_ms;
    sched_planner_step(p, COPIES);
    check_change(w, &p->c);
    if (p->changed)
        keep(w, &p->c);
    pr_arena_fini(&arena);
}

static void run(struct world *w, unsigned steps)
{
    for (unsigned i = 0; i < steps; i++)
        step(w);
}

/* Members beyond n stay in the record as leaving ones. */
static void set_members(struct world *w, struct wire_cluster *c, size_t n)
{
    for (; c->n < n; c->n++) {
        (void)snprintf(w->name[c->n], sizeof w->name[0], "n%zu", c->n);
        c->members[c->n] = (struct wire_member){.id = c->next_id++, .name = pr_slice_str(w->name[c->n])};
    }
    for (size_t i = 0; i < c->n; i++)
        c->members[i].leaving = i >= n;
}

static void resize(struct world *w, size_t n, unsigned steps)
{
    struct pr_arena arena = {0};
    struct plan *p = sched_plan_new(&w->c, &arena);
    set_members(w, &p->c, n);
    keep(w, &p->c);
    pr_arena_fini(&arena);
    w->steady_ms = 0;
    run(w, steps);
}

static struct world *found(size_t n, uint32_t n_homes)
{
    struct world *w = pr_new(struct world);
    struct pr_arena arena = {0};
    struct wire_cluster c = {.cluster_id = 1,
                             .revision = 1,
                             .next_id = 1,
                             .n_homes = n_homes,
                             .members = pr_arena_zalloc(&arena, WIRE_MEMBERS_MAX * sizeof *c.members)};
    set_members(w, &c, n);
    for (size_t i = 0; i < n && i < 5; i++)
        c.members[i].voter = true;
    sched_planner_found(&c, COPIES, &arena);
    keep(w, &c);
    pr_arena_fini(&arena);
    pr_rng_init(&w->rng, n);
    w->slow = 1;
    for (uint32_t i = 0; i < pr_wire_shards_end(&w->c); i++)
        apply(w, i);
    return w;
}

static void end(struct world *w)
{
    pr_arena_fini(&w->arena);
    pr_free(w);
}

static void test_a_large_cluster_begins_with_its_shards(void **state)
{
    static const struct {
        size_t members, open_homes, open_further;
    } cases[] = {{4, 3, 5}, {5, 0, 10}, {6, 0, 12}, {20, 0, 40}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct world *w = found(cases[i].members, 4);
        for (int later = 0; later < 2; later++) {
            assert_int_equal(homes(w, WIRE_SHARD_OPEN), cases[i].open_homes);
            assert_int_equal(further(w, WIRE_SHARD_OPEN), cases[i].open_further);
            assert_int_equal(w->c.n_places, 4 + cases[i].open_further);
            run(w, 3);
        }
        end(w);
    }
}

static void test_replacing_a_machine_makes_no_shards(void **state)
{
    (void)state;
    for (uint32_t n_homes = 1; n_homes <= 4; n_homes++) {
        struct world *w = found(3, n_homes);
        resize(w, 4, 10);
        assert_int_equal(homes(w, WIRE_SHARD_OPEN), n_homes <= 2 ? n_homes : n_homes - 1);
        resize(w, 3, 10);
        assert_int_equal(w->c.n_places, n_homes);
        assert_int_equal(homes(w, WIRE_SHARD_OPEN), n_homes);
        resize(w, 4, 1);
        w->steady_ms = SHARD_COUNT_STEADY_MS;
        run(w, 3);
        assert_int_equal(homes(w, WIRE_SHARD_OPEN), n_homes - 1);
        assert_int_equal(homes(w, WIRE_SHARD_OPEN) + further(w, WIRE_SHARD_OPEN), 8);
        end(w);
    }
}

static void test_shard_0_closes_when_the_added_shards_are_led(void **state)
{
    static const struct {
        uint32_t homes;
        unsigned steps_with_four;
    } cases[] = {{1, 5}, {2, 5}, {2, 0}, {16, 0}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct world *w = found(3, cases[i].homes);
        w->stuck = true;
        resize(w, 4, cases[i].steps_with_four);
        resize(w, 5, 5);
        assert_int_equal(further(w, WIRE_SHARD_OPEN), 10);
        assert_int_equal(w->c.places[0].life, WIRE_SHARD_OPEN);
        w->stuck = false;
        run(w, 1);
        assert_int_equal(w->c.places[0].life, WIRE_SHARD_CLOSED);
        end(w);
    }
}

static void test_growing_and_shrinking(void **state)
{
    struct world *w = found(3, 4);
    (void)state;
    w->stuck = true;
    resize(w, 9, 5);
    assert_int_equal(further(w, WIRE_SHARD_OPEN), 18);
    assert_int_equal(homes(w, WIRE_SHARD_OPEN), 4);
    w->stuck = false;
    run(w, 1);
    assert_int_equal(homes(w, WIRE_SHARD_OPEN), 0);
    resize(w, 8, 5);
    assert_int_equal(further(w, WIRE_SHARD_OPEN), 18);
    resize(w, 6, 5);
    assert_int_equal(further(w, WIRE_SHARD_OPEN), 12);
    resize(w, 7, 5);
    assert_int_equal(further(w, WIRE_SHARD_OPEN), 14);
    assert_int_equal(further(w, WIRE_SHARD_CLOSED), 4);
    resize(w, 3, 5);
    assert_int_equal(homes(w, WIRE_SHARD_OPEN), 4);
    assert_int_equal(further(w, WIRE_SHARD_CLOSED), 18);
    w->empty = true;
    run(w, 10);
    assert_int_equal(further(w, WIRE_SHARD_RETIRED), 18);
    resize(w, 5, 10);
    assert_int_equal(w->c.n_places, 4 + 18 + 10);
    assert_int_equal(homes(w, WIRE_SHARD_CLOSED), 4);
    end(w);
}

static void test_new_shards_wait_for_a_new_member(void **state)
{
    struct world *w = found(3, 4);
    (void)state;
    w->silent = 1;
    resize(w, 6, 3);
    assert_int_equal(w->c.n_places, 4);
    w->steady_ms = PLAN_SILENT_MS;
    run(w, 1);
    assert_int_equal(further(w, WIRE_SHARD_OPEN), 10);
    w->silent = 0;
    run(w, 1);
    assert_int_equal(further(w, WIRE_SHARD_OPEN), 12);
    end(w);
}

static void test_numbers_do_not_run_out(void **state)
{
    struct world *w = found(3, WIRE_HOMES_MAX);
    (void)state;
    w->empty = true;
    for (int i = 0; i < 6; i++) {
        resize(w, 9, 2);
        assert_int_equal(further(w, WIRE_SHARD_OPEN), 18);
        resize(w, 3, 8);
    }
    assert_int_equal(further(w, WIRE_SHARD_RETIRED), WIRE_SHARDS_MAX - WIRE_HOMES_MAX - SHARD_COUNT_KEPT);
    end(w);
}

/* step() and check_change() have the rules. */
static void test_any_history(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 24; seed++) {
        struct world *w = found(3 + seed % 4, 1 + seed % 3);
        size_t n = 0;
        pr_rng_init(&w->rng, seed);
        w->slow = 4;
        for (int i = 0; i < 12; i++) {
            n = pr_rng_next(&w->rng) % 2 == 0 ? 3 : 4 + pr_rng_next(&w->rng) % 4;
            w->empty = pr_rng_next(&w->rng) % 4 != 0;
            resize(w, n, 1 + (unsigned)(pr_rng_next(&w->rng) % 12));
        }
        w->slow = 1;
        w->steady_ms = SHARD_COUNT_STEADY_MS;
        run(w, 5);
        size_t open = homes(w, WIRE_SHARD_OPEN) + further(w, WIRE_SHARD_OPEN);
        assert_in_range(open, n == 3 ? w->c.n_homes : 2 * n, n == 3 ? w->c.n_homes : 2 * n + 2);
        end(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_large_cluster_begins_with_its_shards),
        cmocka_unit_test(test_replacing_a_machine_makes_no_shards),
        cmocka_unit_test(test_shard_0_closes_when_the_added_shards_are_led),
        cmocka_unit_test(test_growing_and_shrinking),
        cmocka_unit_test(test_new_shards_wait_for_a_new_member),
        cmocka_unit_test(test_numbers_do_not_run_out),
        cmocka_unit_test(test_any_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
