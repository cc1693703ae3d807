/* Which lanes hear of a backlog. */
#include "scheduler/core/demand.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "sched_shell.h"

enum { DELIVERERS = 12, THREADS = 3, LANES = DELIVERERS * THREADS, DESTS = 360, FLOOD = 10000 };

struct fixture {
    struct shell shell;   /* first, because the actions get it */
    uint64_t told[FLOOD]; /* one bit for each lane that believes that mail waits */
    unsigned items;
    uint64_t next_msg;
};

static void on_demand(void *data, const struct sched_dest_ref *dest, uint32_t backlog, uint32_t weight)
{
    struct fixture *f = data;
    struct sched_demand_lanes to = sched_demand_lanes(f->shell.sched);
    uint32_t d = 0;
    (void)weight;
    assert_int_equal(pr_parse_u32(dest->destination, FLOOD - 1, &d), 0);
    for (size_t i = 0; i < to.n_dropped; i++)
        f->told[d] &= ~(1ULL << to.dropped[i]);
    for (size_t i = 0; i < to.n_told; i++)
        f->told[d] = backlog > 0 ? f->told[d] | 1ULL << to.told[i] : f->told[d] & ~(1ULL << to.told[i]);
    f->items += (unsigned)(to.n_told + to.n_dropped);
}

static uint32_t deliverer_of(uint32_t lane) { return (lane - 1) / THREADS; }
static uint32_t first_of(uint64_t lanes) { return (uint32_t)__builtin_ctzll(lanes); }
static unsigned count(uint64_t lanes) { return (unsigned)__builtin_popcountll(lanes); }

static void lane_up(struct fixture *f, uint32_t lane)
{
    sched_lane_up(f->shell.sched, f->shell.now, lane, pr_hash_u64(lane), deliverer_of(lane), 1000);
    sched_inventory(f->shell.sched, f->shell.now, lane, NULL, 0, true);
}

/* Shards differ in their seed, and in the order in which lanes have come. */
static struct fixture *shard_new(unsigned seed)
{
    static const struct sched_actions actions = {.scan = shell_scan,
                                                 .issue = shell_issue,
                                                 .send_job = shell_send,
                                                 .cancel = shell_cancel,
                                                 .free_lease = shell_free_lease,
                                                 .demand = on_demand,
                                                 .check = shell_check};
    struct fixture *f = pr_new(struct fixture);
    struct sched_config c;
    sched_config_default(&c);
    c.seed = seed;
    f->shell.now = (struct pr_now){{1000}, {1700000000000}};
    f->shell.sched = sched_new(&c, &actions, f);
    sched_start(f->shell.sched, f->shell.now, 1);
    sched_leases_done(f->shell.sched, f->shell.now);
    for (uint32_t i = 0; i < LANES; i++)
        lane_up(f, (i * 5 + seed) % LANES + 1);
    return f;
}

static void mail(struct fixture *f, unsigned dest, unsigned messages)
{
    char name[16];
    (void)snprintf(name, sizeof name, "%u", dest);
    shell_flow(&f->shell, dest + 1, MAIL_CLASS_NORMAL, "t", name);
    while (messages-- > 0)
        shell_file(&f->shell, dest + 1, ++f->next_msg, f->shell.now.wall.ms, 100);
}

static void pass(struct fixture *f, uint64_t ms)
{
    uint64_t end = f->shell.now.mono.ms + ms;
    while (f->shell.now.mono.ms < end) {
        uint64_t next = PR_MIN(PR_MAX(sched_deadline(f->shell.sched).ms, f->shell.now.mono.ms + 1), end);
        f->shell.now.wall.ms += next - f->shell.now.mono.ms;
        f->shell.now.mono.ms = next;
        if (next >= sched_deadline(f->shell.sched).ms)
            sched_tick(f->shell.sched, f->shell.now);
    }
}

static void test_all_shards_tell_the_same_two_deliverers(void **state)
{
    struct fixture *a = shard_new(1), *b = shard_new(2);
    unsigned load[DELIVERERS] = {0};
    (void)state;
    for (unsigned d = 0; d < DESTS; d++) {
        mail(a, d, 1);
        mail(b, d, 3);
        assert_int_equal(count(a->told[d]), 1);
        assert_int_equal(a->told[d], b->told[d]);
    }
    pass(a, 200);
    pass(b, 200);
    for (unsigned d = 0; d < DESTS; d++) {
        uint64_t both = a->told[d];
        uint32_t one = deliverer_of(first_of(both)), other = deliverer_of(first_of(both & (both - 1)));
        assert_int_equal(count(both), 2);
        assert_int_equal(both, b->told[d]);
        assert_int_not_equal(one, other);
        load[one]++;
        load[other]++;
    }
    assert_int_equal(a->items, 2 * DESTS);
    for (unsigned i = 0; i < DELIVERERS; i++)
        assert_in_range(load[i], 40, 80);
    shell_free(&a->shell);
    shell_free(&b->shell);
}

static void test_a_lane_that_goes_or_comes_moves_only_its_own(void **state)
{
    struct fixture *f = shard_new(1);
    uint64_t before[DESTS];
    unsigned its = 0;
    (void)state;
    for (unsigned d = 0; d < DESTS; d++)
        mail(f, d, 1);
    pass(f, 200);
    for (unsigned d = 0; d < DESTS; d++) {
        before[d] = f->told[d];
        its += before[d] >> 7 & 1;
        f->told[d] &= ~(1ULL << 7);
    }
    f->items = 0;
    sched_lane_down(f->shell.sched, f->shell.now, 7);
    assert_true(its > 0);
    assert_int_equal(f->items, its);
    for (unsigned d = 0; d < DESTS; d++)
        assert_int_equal(count(f->told[d]), 2);
    lane_up(f, 7);
    assert_memory_equal(f->told, before, sizeof before);
    shell_free(&f->shell);
}

static void test_lanes_with_the_source_come_first(void **state)
{
    struct fixture *f = shard_new(1);
    (void)state;
    mail(f, 0, 1);
    for (uint32_t lane = 1; lane <= LANES; lane++)
        sched_lane_sources(f->shell.sched, f->shell.now, lane,
                           lane == 4 || lane == 5 ? PR_SLICE_LIT("o\0p\0") : PR_SLICE_LIT("o\0!p\0"));
    mail(f, 1, 1);
    pass(f, 200);
    assert_int_equal(f->told[0], 1 << 4 | 1 << 5);
    assert_int_equal(f->told[1], 1 << 4 | 1 << 5);
    shell_free(&f->shell);
}

static void test_a_large_backlog_reaches_all_and_narrows_again(void **state)
{
    struct fixture *f = shard_new(1);
    (void)state;
    mail(f, 0, 400);
    assert_int_equal(count(f->told[0]), LANES);
    for (size_t left = 400; left > 0; left--) {
        shell_credit(&f->shell, 1, "0", 401 - left);
        const struct sched_issue *job = &f->shell.issues[400 - left];
        sched_issue_done(f->shell.sched, f->shell.now, &job->ref, true);
        sched_row_gone(f->shell.sched, f->shell.now, 1, &job->row.key);
        if (left != 5)
            continue;
        pass(f, 200);
        assert_int_equal(count(f->told[0]), 2);
    }
    pass(f, 200);
    assert_int_equal(f->told[0], 0);
    shell_free(&f->shell);
}

static void test_each_lane_that_declines_brings_another(void **state)
{
    struct fixture *f = shard_new(1);
    uint64_t declined = 0, deliverers = 0;
    (void)state;
    mail(f, 0, 1);
    for (unsigned n = 1; n < DELIVERERS; n++) {
        uint32_t lane = first_of(f->told[0] & ~declined);
        declined |= 1ULL << lane;
        for (int twice = 0; twice < 2; twice++)
            sched_demand_declined(f->shell.sched, f->shell.now, lane, PR_SLICE_LIT("0"), PR_SLICE_LIT("p"));
        assert_int_equal(count(f->told[0]), n + 1);
    }
    for (uint64_t rest = f->told[0]; rest != 0; rest &= rest - 1)
        deliverers |= 1ULL << deliverer_of(first_of(rest));
    assert_int_equal(count(deliverers), DELIVERERS);
    assert_int_equal(f->items, DELIVERERS);
    shell_free(&f->shell);
}

/* Each deliverer takes 350 ms to fail. Meanwhile the gate has made the first one the last resort. */
static void test_a_lane_that_has_declined_waits_for_the_other_deliverers(void **state)
{
    (void)state;
    for (unsigned silent = 0; silent < 2; silent++) {
        struct fixture *f = shard_new(1);
        uint64_t declined = 0;
        for (uint32_t lane = 1; lane <= LANES; lane++)
            sched_lane_sources(f->shell.sched, f->shell.now, lane, pr_slice("p", 2));
        mail(f, 0, 1);
        uint32_t first = first_of(f->told[0]);
        for (unsigned n = silent; n < DELIVERERS; n++) {
            uint32_t lane = first_of(f->told[0] & ~declined);
            declined |= 1ULL << lane;
            assert_int_equal(f->shell.n_issues, 0);
            sched_demand_declined(f->shell.sched, f->shell.now, lane, PR_SLICE_LIT("0"), PR_SLICE_LIT("p"));
            if (lane == first)
                shell_credit(&f->shell, first, "0", 3);
            pass(f, 350);
        }
        assert_int_equal(f->shell.n_issues, !silent);
        pass(f, 650);
        assert_int_equal(f->shell.n_issues, 1);
        shell_free(&f->shell);
    }
}

static void test_a_second_without_a_job_doubles_the_lanes(void **state)
{
    struct fixture *f = shard_new(1);
    (void)state;
    mail(f, 0, 2);
    uint32_t lane = first_of(f->told[0]);
    pass(f, 900);
    shell_credit(&f->shell, lane, "0", 1);
    pass(f, 999);
    assert_int_equal(count(f->told[0]), 2);
    pass(f, 1);
    assert_int_equal(count(f->told[0]), 4);
    pass(f, 4000);
    assert_int_equal(count(f->told[0]), LANES);
    shell_credit(&f->shell, lane, "0", 2);
    for (size_t i = 0; i < f->shell.n_issues; i++)
        sched_issue_done(f->shell.sched, f->shell.now, &f->shell.issues[i].ref, true);
    pass(f, 200);
    assert_int_equal(f->told[0], 0);
    shell_file(&f->shell, 1, 3, f->shell.now.wall.ms, 100);
    assert_int_equal(count(f->told[0]), 1);
    shell_flow(&f->shell, 2, MAIL_CLASS_TRANSACTIONAL, "t", "0");
    shell_file(&f->shell, 2, 4, f->shell.now.wall.ms, 100);
    assert_int_equal(count(f->told[0]), 2);
    shell_free(&f->shell);
}

static void test_many_waiting_destinations_widen_slowly(void **state)
{
    struct fixture *f = shard_new(1);
    (void)state;
    for (unsigned d = 0; d < DESTS; d++)
        mail(f, d, 1);
    pass(f, 1000);
    assert_int_equal(f->items, 4 * DESTS);
    pass(f, 4000);
    assert_in_range(f->items, 5 * DESTS, 4 * DESTS + 4 * 700);
    pass(f, 30000);
    assert_int_equal(f->items, LANES * DESTS);
    shell_free(&f->shell);
}

static void test_a_flood_of_small_destinations_is_told_to_one_lane_each(void **state)
{
    struct fixture *f = shard_new(1);
    (void)state;
    for (unsigned d = 0; d < FLOOD; d++)
        mail(f, d, d + 1 < FLOOD ? 1 : SCHED_SCAN_MAX);
    pass(f, 2000);
    assert_in_range(f->items, FLOOD + 640, FLOOD + 3000);
    assert_int_equal(count(f->told[FLOOD - 1]), LANES);
    shell_free(&f->shell);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_shards_tell_the_same_two_deliverers),
        cmocka_unit_test(test_a_lane_that_goes_or_comes_moves_only_its_own),
        cmocka_unit_test(test_lanes_with_the_source_come_first),
        cmocka_unit_test(test_a_large_backlog_reaches_all_and_narrows_again),
        cmocka_unit_test(test_each_lane_that_declines_brings_another),
        cmocka_unit_test(test_a_lane_that_has_declined_waits_for_the_other_deliverers),
        cmocka_unit_test(test_a_second_without_a_job_doubles_the_lanes),
        cmocka_unit_test(test_many_waiting_destinations_widen_slowly),
        cmocka_unit_test(test_a_flood_of_small_destinations_is_told_to_one_lane_each),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
