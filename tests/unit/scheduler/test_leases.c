/* Six to nine members, with cuts, restarts, and reports that are late, lost or out of order. Any node may believe at
 * any time that it leads the home. No two gates may ever have something lent at once, and no fenced shard take a key.
 * When the faults end, somebody must lend. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "scheduler/state/leases.h"

#include <cmocka.h>

enum { NODES = 9, FRAMES = 1024, STEP_MS = 500, SEEDS = 40, PHASES = 24, LATE_MS = 12000 };
enum { HOME = 1, OLD_RECORD = 9, NEW_RECORD = 10, NOBODY = NODES };

struct node {
    struct leases *w;
    struct leases_memory disk;
    bool has_new_record, disk_fails;
    pr_mono lent;      /* what this process has lent as a stand-in may be in use until then */
    pr_mono left_over; /* the same for earlier processes */
};

struct frame {
    pr_mono arrives; /* 0: free */
    unsigned from, to;
    struct wire_promise t;
};

struct world {
    struct pr_rng rng;
    uint64_t seed;
    pr_mono now, home_lent;
    unsigned n, leader, side[NODES];
    bool opted_out, faults, fenced, home_lends, stands_in;
    struct node nodes[NODES];
    struct frame frames[FRAMES];
    struct wire_member members[NODES];
    struct wire_place places[3];
};

static bool chance(struct world *w, unsigned one_in) { return pr_rng_below(&w->rng, one_in) == 0; }

static void restart(struct world *w, struct node *n)
{
    sched_leases_free(n->w);
    n->w = sched_leases_new(pr_rng_next(&w->rng));
    n->has_new_record = n->has_new_record && n->disk.backed[0] == UINT64_MAX;
    if (w->faults && chance(w, 10)) { /* it loses its file, but not its record as well */
        n->has_new_record = n->has_new_record || n->disk.keys_revision != 0;
        n->disk = sched_leases_memory_lost();
    }
    sched_leases_start(n->w, &n->disk, false, w->now);
    n->left_over.ms = PR_MAX(n->left_over.ms, n->lent.ms);
    n->lent = (pr_mono){0};
}

static struct world *world_new(uint64_t seed, unsigned n)
{
    struct world *w = pr_new(struct world);
    w->seed = seed;
    w->n = n;
    w->now.ms = 1000000;
    pr_rng_init(&w->rng, seed);
    for (unsigned i = 0; i < n; i++) {
        w->members[i].id = i + 1;
        restart(w, &w->nodes[i]);
    }
    return w;
}

static void world_free(struct world *w)
{
    for (unsigned i = 0; i < w->n; i++)
        sched_leases_free(w->nodes[i].w);
    pr_free(w);
}

static void send_reports(struct world *w, unsigned from)
{
    struct frame *f = w->frames;
    for (unsigned to = 0; to < w->n; to++) {
        if (to == from)
            continue;
        struct wire_promise t = sched_leases_promise(w->nodes[from].w, to + 1, w->now);
        while (f->arrives.ms != 0)
            f++;
        uint64_t delay = w->faults && chance(w, 10) ? pr_rng_below(&w->rng, LATE_MS) : 0;
        if (w->side[from] == w->side[to] && !(w->faults && chance(w, 10)))
            *f = (struct frame){pr_mono_add(w->now, delay), from, to, t};
    }
}

/* The new record takes the keys away from the home. */
static void step_node(struct world *w, unsigned i)
{
    struct node *n = &w->nodes[i];
    struct wire_cluster c = {.revision = OLD_RECORD,
                             .next_id = w->n + 1,
                             .n_homes = 2,
                             .members = w->members,
                             .n = w->n,
                             .places = w->places,
                             .n_places = 3,
                             .stand_ins = !w->opted_out};
    struct pr_bits led = {0};
    struct leases_memory m;
    pr_bits_add(&led, 0);
    if (w->leader != NOBODY && w->side[w->leader] == w->side[i])
        pr_bits_add(&led, HOME);
    n->has_new_record = n->has_new_record || (w->leader == NOBODY && w->side[i] == 0 && chance(w, 20));
    if (n->has_new_record) {
        c.revision = c.key_owners.since = NEW_RECORD;
        pr_bits_add(&c.key_owners.now, 2);
    }
    (void)sched_leases_step(n->w, i + 1, &c, &led, &led, w->now);
    if (sched_leases_unsaved(n->w, &m) && !n->disk_fails) {
        n->disk = m;
        sched_leases_saved(n->w, &m, w->now);
    }
    send_reports(w, i);
}

static void assert_nothing_lent(const struct world *w, unsigned but)
{
    for (unsigned i = 0; i < w->n; i++)
        if (w->now.ms < w->nodes[i].left_over.ms || (i != but && w->now.ms < w->nodes[i].lent.ms))
            fail_msg("seed %u at %u ms: node %u still has something lent", (unsigned)w->seed, (unsigned)w->now.ms, i);
}

static void act(struct world *w, unsigned i)
{
    struct node *n = &w->nodes[i];
    if (sched_leases_home_may_lend(n->w, HOME, w->now)) {
        assert_nothing_lent(w, NOBODY);
        w->home_lent = pr_mono_add(w->now, LEASES_LENT_MS);
        w->home_lends = w->home_lends || i == w->leader;
    }
    bool tickets = w->seed % 4 < 2; /* else connections */
    if (tickets ? sched_leases_claim_tickets(n->w, HOME, w->now)
                : sched_leases_may_stand_in(n->w, HOME, w->now.ms < n->lent.ms, w->now)) {
        assert_nothing_lent(w, i);
        if (w->now.ms < w->home_lent.ms)
            fail_msg("seed %u at %u ms: the home still has something lent", (unsigned)w->seed, (unsigned)w->now.ms);
        n->lent = pr_mono_add(w->now, LEASES_LENT_MS);
        w->stands_in = true;
    } else if (!w->faults || chance(w, 100)) {
        n->lent = (pr_mono){0}; /* the lanes have given it back */
        sched_leases_tickets_returned(n->w, HOME);
    }
    w->fenced = w->fenced || sched_leases_keys_fenced(n->w, HOME, NEW_RECORD);
    if (w->fenced && sched_leases_may_take_keys(n->w, OLD_RECORD, w->now))
        fail_msg("seed %u at %u ms: node %u takes keys", (unsigned)w->seed, (unsigned)w->now.ms, i);
}

static void run(struct world *w, uint64_t ms)
{
    for (uint64_t end = w->now.ms + ms; w->now.ms < end;) {
        w->now = pr_mono_add(w->now, STEP_MS);
        w->home_lends = w->stands_in = false;
        for (struct frame *f = w->frames; f < w->frames + FRAMES; f++) {
            if (f->arrives.ms == 0 || f->arrives.ms > w->now.ms)
                continue;
            sched_leases_hear(w->nodes[f->to].w, f->from + 1, &f->t, w->now);
            f->arrives.ms = 0;
        }
        for (unsigned i = 0; i < w->n; i++) {
            if (w->faults && chance(w, 1500))
                restart(w, &w->nodes[i]);
            act(w, i);
            step_node(w, i);
            act(w, i);
        }
    }
}

static void new_faults(struct world *w)
{
    unsigned cut_off = (unsigned)pr_rng_below(&w->rng, 5);
    w->faults = true;
    w->leader = chance(w, 2) ? NOBODY : (unsigned)pr_rng_below(&w->rng, w->n);
    for (unsigned i = 0; i < w->n; i++) {
        w->side[i] = pr_rng_below(&w->rng, 8) < cut_off;
        w->nodes[i].disk_fails = chance(w, 20);
        if (chance(w, 6))
            restart(w, &w->nodes[i]);
    }
}

static void heal(struct world *w, unsigned leader)
{
    w->faults = false;
    w->leader = leader;
    for (unsigned i = 0; i < w->n; i++) {
        w->side[i] = 0;
        w->nodes[i].disk_fails = false;
    }
}

static void test_never_two(void **state)
{
    unsigned stood_in = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world *w = world_new(seed, LEASES_MEMBERS_MIN + seed % 4);
        for (unsigned phase = 0; phase < PHASES; phase++) {
            new_faults(w);
            run(w, pr_rng_below(&w->rng, chance(w, 2) ? 20000 : 160000));
            stood_in += w->stands_in;
        }
        heal(w, seed % 2 == 0 ? 0 : NOBODY);
        run(w, 330000);
        if (w->home_lends != (w->leader != NOBODY) || w->stands_in != (w->leader == NOBODY))
            fail_msg("seed %u: nobody lends", (unsigned)seed);
        world_free(w);
    }
    assert_true(stood_in >= SEEDS);
}

static void test_there_and_back(void **state)
{
    struct world *w = world_new(1, 6);
    (void)state;
    run(w, 2000);
    assert_true(w->home_lends);
    w->leader = NOBODY;
    w->side[0] = w->side[1] = 1;
    run(w, 110000);
    assert_true(w->stands_in && w->fenced);
    restart(w, &w->nodes[2]); /* it remembers whom it backs, but not what it has lent */
    heal(w, NOBODY);
    run(w, 110000);
    assert_true(w->stands_in);
    heal(w, 0);
    run(w, 5000);
    assert_true(w->home_lends);
    world_free(w);
}

/* Half of the members keep a home going, and cannot take its place. Five members need no lease at all. */
static void test_no_majority(void **state)
{
    (void)state;
    for (unsigned n = 5; n <= 6; n++) {
        struct world *w = world_new(1, n);
        run(w, 2000);
        w->side[n - 1] = w->side[n - 2] = w->side[n - 3] = 1;
        run(w, 200000);
        assert_true(w->home_lends && !w->stands_in);
        assert_true(sched_leases_may_take_keys(w->nodes[0].w, OLD_RECORD, w->now));
        w->side[1] = 1;
        run(w, 20000);
        assert_true(w->home_lends == (n == 5));
        assert_true((sched_leases_lacking_ms(w->nodes[0].w, w->now) > 0) == (n == 6));
        world_free(w);
    }
}

static void test_limits_stay_with_their_home_by_default(void **state)
{
    struct world *w = world_new(1, 9);
    (void)state;
    w->opted_out = true;
    run(w, 2000);
    w->side[0] = w->side[1] = w->side[2] = 1;
    run(w, 200000);
    assert_true(w->home_lends && !w->stands_in);
    world_free(w);
}

static void test_a_leaving_member_still_serves(void **state)
{
    struct world *w = world_new(1, 8);
    (void)state;
    w->members[0].leaving = true;
    run(w, 20000);
    assert_true(w->home_lends && sched_leases_may_take_keys(w->nodes[0].w, OLD_RECORD, w->now));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_there_and_back), cmocka_unit_test(test_no_majority),
                                       cmocka_unit_test(test_a_leaving_member_still_serves),
                                       cmocka_unit_test(test_limits_stay_with_their_home_by_default),
                                       cmocka_unit_test(test_never_two)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
