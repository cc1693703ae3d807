/* Shares of a path: max-min fair, whole, few holders, and never more than the limit, whatever arrives in what order. */
#include "scheduler/gate/gate_internal.h"

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "scheduler/gate/path_key.h"
#include "tests/support/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { HOLDERS = 5 };
struct lease {
    uint64_t seq;
    uint32_t slots;
    uint64_t rate, rate_per_ms;
};
struct fixture {
    struct gate *gate;
    struct gate_limit limit;
    struct lease given[HOLDERS]; /* last granted */
    struct lease used[HOLDERS];  /* what the lane goes by */
    uint32_t open[HOLDERS];
    struct pr_now now;
    uint64_t t_seq;
};

static void on_limit(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret)
{
    const struct fixture *f = data;
    (void)destination;
    (void)pool;
    *ret = f->limit;
}

static void on_grant(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n)
{
    struct fixture *f = data;
    (void)t_seq;
    for (size_t i = 0; i < n; i++) {
        assert_true(items[i].seq >= f->given[holder - 1].seq);
        f->given[holder - 1] = (struct lease){items[i].seq, items[i].slots, items[i].rate_count, items[i].rate_per_ms};
        if (f->limit.rate_count != 0 && items[i].slots > 0)
            assert_true(items[i].rate_count > 0); /* 0 would mean no limit */
    }
}

static struct fixture *fixture_new(uint32_t connections, uint64_t rate, unsigned holder_slots)
{
    static const struct gate_actions actions = {.limit = on_limit, .grant = on_grant};
    struct fixture *f = pr_new(struct fixture);
    struct gate_config c;
    sched_gate_config_default(&c);
    c.first_window = UINT32_MAX;
    c.holder_slots = holder_slots;
    f->limit = (struct gate_limit){.connections = connections, .messages_per_connection = 100, .recipients_per_message = 100,
                                   .rate_count = rate, .rate_per_ms = 1000};
    f->now = (struct pr_now){{1000}, {1700000000000}};
    f->gate = sched_gate_new(&c, &actions, f, f->now, 3, NULL, 0, true);
    return f;
}

static void fixture_free(struct fixture *f)
{
    sched_gate_free(f->gate);
    pr_free(f);
}

static void ask(struct fixture *f, uint64_t holder, uint32_t wants)
{
    struct lease *used = &f->used[holder - 1];
    struct gate_want w = {.destination = PR_SLICE_LIT("a"), .pool = PR_SLICE_LIT("p"), .open = f->open[holder - 1],
                          .wants = wants, .acked_seq = f->open[holder - 1] <= used->slots ? used->seq : 0};
    w.accepted = w.open;
    sched_gate_request(f->gate, f->now, holder, 1, 3, ++f->t_seq, true, &w, 1);
    sched_gate_check_invariants(f->gate);
}

/* All lanes use and acknowledge their grants, until nothing changes. */
static void settle(struct fixture *f, const uint32_t *wants, size_t n)
{
    for (int round = 0; round < 6; round++) {
        for (uint64_t h = 1; h <= n; h++) {
            f->used[h - 1] = f->given[h - 1];
            f->open[h - 1] = wants[h - 1] < f->used[h - 1].slots ? wants[h - 1] : f->used[h - 1].slots;
            ask(f, h, wants[h - 1]);
        }
    }
}

static void test_shares(void **state)
{
    static const struct {
        uint32_t limit;
        unsigned holder_slots;
        uint32_t wants[HOLDERS];
        uint32_t slots[HOLDERS]; /* sorted by size */
    } cases[] = {
        {10, 1, {1000}, {10}},
        {10, 1, {1000, 1000}, {5, 5}},
        {10, 1, {1000, 1000, 1000}, {4, 3, 3}},
        {10, 1, {1000, 2, 1000}, {4, 4, 2}},
        {3, 1, {1000, 1000, 1000, 1000, 1000}, {1, 1, 1}},
        {1, 1, {1000, 1000}, {1}},
        {2, 4, {1000, 1000, 1000}, {2}},     /* few holders: the whole path to one */
        {8, 4, {1000, 1000, 1000}, {4, 4}},
        {8, 4, {3, 1, 1000}, {5, 3}},
        {100, 50, {40, 40, 40, 40, 40}, {34, 33, 33}}, /* a third holder where two want less */
        {4, 4, {0, 0, 1000}, {4}},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct fixture *f = fixture_new(cases[i].limit, 0, cases[i].holder_slots);
        uint32_t got[HOLDERS];
        settle(f, cases[i].wants, HOLDERS);
        for (size_t h = 0; h < HOLDERS; h++) {
            size_t at = h;
            for (; at > 0 && got[at - 1] < f->given[h].slots; at--)
                got[at] = got[at - 1];
            got[at] = f->given[h].slots;
        }
        for (size_t h = 0; h < HOLDERS; h++)
            if (got[h] != cases[i].slots[h])
                fail_msg("case %zu: share %zu is %u, not %u", i, h, got[h], cases[i].slots[h]);
        fixture_free(f);
    }
}

/* Some shards tell only the first two lanes, and their mail must not wait for a lane that they do not tell. */
static void test_the_first_lane_gets_a_slot_that_another_holds(void **state)
{
    uint64_t path = sched_path_hash(PR_SLICE_LIT("a"), PR_SLICE_LIT("p")), first = 0;
    uint32_t wants[HOLDERS] = {0};
    struct fixture *f = fixture_new(1, 0, 4);
    (void)state;
    for (uint64_t i = 1; i < HOLDERS; i++)
        if (sched_path_rank(path, i + 1) > sched_path_rank(path, first + 1))
            first = i;
    wants[(first + 1) % HOLDERS] = 1000;
    settle(f, wants, HOLDERS);
    wants[first] = wants[(first + 2) % HOLDERS] = 1;
    settle(f, wants, HOLDERS);
    for (uint64_t i = 0; i < HOLDERS; i++)
        assert_int_equal(f->given[i].slots, i == first);
    fixture_free(f);
}

/* A lane that has sent its message and wants no more returns its share; another lane may not use it at once. */
static void test_rate_rests_when_given_back(void **state)
{
    struct fixture *f = fixture_new(4, 10, 1); /* one each 100 ms */
    (void)state;
    settle(f, (const uint32_t[]){1}, 1);
    assert_int_equal(f->given[0].rate, 10);
    settle(f, (const uint32_t[]){0}, 1);
    assert_int_equal(f->given[0].slots, 0);
    settle(f, (const uint32_t[]){0, 1}, 2);
    assert_int_equal(f->given[1].slots, 0);
    f->now.mono.ms += 99;
    sched_gate_tick(f->gate, f->now);
    assert_int_equal(f->given[1].slots, 0);
    f->now.mono.ms += 1;
    assert_true(sched_gate_deadline(f->gate).ms <= f->now.mono.ms);
    sched_gate_tick(f->gate, f->now);
    assert_int_equal(f->given[1].slots, 1);
    assert_int_equal(f->given[1].rate, 10);
    fixture_free(f);
}

/* Lanes apply grants late and in any order, and open as many connections as they may; the sum never exceeds the limit. */
static void test_never_exceeds(void **state)
{
    int used_up = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct pr_rng rng;
        pr_rng_init(&rng, seed);
        uint32_t limit = 1 + (uint32_t)pr_rng_below(&rng, 12);
        uint64_t rate = pr_rng_below(&rng, 2) * (1 + pr_rng_below(&rng, 6));
        struct fixture *f = fixture_new(limit, rate, 1 + (unsigned)pr_rng_below(&rng, 4));
        uint32_t most = 0;
        for (int step = 0; step < 3000; step++) {
            size_t h = pr_rng_below(&rng, HOLDERS);
            uint32_t open = 0;
            uint64_t rates = 0;
            switch (pr_rng_below(&rng, 4)) {
            case 0: /* a grant arrives */
                f->used[h] = f->given[h];
                break;
            case 1:
                if (f->open[h] < f->used[h].slots)
                    f->open[h]++;
                break;
            case 2:
                if (f->open[h] > 0)
                    f->open[h]--;
                break;
            default:
                f->now.mono.ms += pr_rng_below(&rng, 50);
                ask(f, h + 1, f->open[h] + (uint32_t)pr_rng_below(&rng, 400));
                break;
            }
            for (size_t k = 0; k < HOLDERS; k++) {
                open += f->open[k];
                rates += f->used[k].rate;
            }
            assert_true(open <= limit);
            assert_true(rate == 0 || rates <= rate);
            most = open > most ? open : most;
        }
        used_up += most == limit;
        fixture_free(f);
    }
    assert_true(used_up >= 30);
}

static void test_connections_for(void **state)
{
    static const struct {
        uint32_t limit;
        uint64_t jobs;
        uint32_t connections;
    } cases[] = {{20, 0, 0},  {20, 1, 1},      {20, 2, 1}, {20, 10, 5}, {20, 32, 16}, {20, 39, 20},    {20, 1u << 30, 20},
                 {4, 3, 2},   {4, 7, 4},       {8, 15, 8}, {1, 1, 1},   {1, 5, 1},    {1000, 3, 3},    {1000, 32, 32},
                 {100, 40, 40}, {1000, 100, 100}, {1000, 1000, 1000}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++)
        assert_int_equal(sched_connections_for(cases[i].limit, cases[i].jobs), cases[i].connections);
}

/* A demand that comes and goes does not move slots that no other lane needs. */
static void test_sticky(void **state)
{
    struct fixture *f = fixture_new(10, 0, 4);
    (void)state;
    settle(f, (const uint32_t[]){1000}, 1);
    uint64_t seq = f->given[0].seq;
    settle(f, (const uint32_t[]){3}, 1);
    assert_int_equal(f->given[0].slots, 10);
    assert_int_equal(f->given[0].seq, seq);
    settle(f, (const uint32_t[]){0}, 1);
    assert_int_equal(f->given[0].slots, 0);
    fixture_free(f);
}

/* One a second becomes ten a minute: until the first lane has heard of it, it sends as much as six could. */
static void test_rate_in_other_units(void **state)
{
    (void)state;
    for (uint64_t before = 0; before < 2; before++) { /* from unlimited, too */
        struct fixture *f = fixture_new(4, before, 1);
        settle(f, (const uint32_t[]){1000}, 1);
        assert_int_equal(f->given[0].rate, before);
        f->limit.rate_count = f->limit.all_rate_count = 10;
        f->limit.rate_per_ms = 60000;
        sched_gate_limits_changed(f->gate, f->now);
        assert_int_equal(f->given[0].rate, 10);
        ask(f, 2, 1000);
        ask(f, 2, 1000);
        assert_int_equal(f->given[1].slots, 0);
        assert_int_equal(f->given[0].rate, 5);
        settle(f, (const uint32_t[]){1000, 1000}, 2);
        assert_int_equal(f->given[0].rate + f->given[1].rate, 10);
        assert_true(f->given[1].slots > 0);
        fixture_free(f);
    }
}

/* Messages in a minute, by what the lanes go by. */
static uint64_t used_rate(const struct fixture *f)
{
    uint64_t sum = 0;
    for (size_t h = 0; h < HOLDERS; h++)
        if (f->used[h].slots > 0)
            sum += f->used[h].rate * 60000 / f->used[h].rate_per_ms;
    return sum;
}

/* Limits change, also their units, while grants are on their way: never more than the highest that may still be in use. */
static void test_changes_never_exceed(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct pr_rng rng;
        pr_rng_init(&rng, seed);
        struct fixture *f = fixture_new(8, 5, 1);
        uint64_t allowed = 300;
        for (int step = 0; step < 1000; step++) {
            size_t h = pr_rng_below(&rng, HOLDERS);
            uint64_t now = f->limit.rate_count * 60000 / f->limit.rate_per_ms;
            switch (pr_rng_below(&rng, 12)) {
            case 0:
                f->limit.rate_per_ms = pr_rng_below(&rng, 2) == 0 ? 1000 : 60000;
                f->limit.rate_count = 1 + pr_rng_below(&rng, f->limit.rate_per_ms == 1000 ? 6 : 400);
                sched_gate_limits_changed(f->gate, f->now);
                now = f->limit.rate_count * 60000 / f->limit.rate_per_ms;
                allowed = now > allowed ? now : allowed;
                break;
            case 1:
                settle(f, (const uint32_t[HOLDERS]){1000, 1000, 1000, 1000, 1000}, HOLDERS);
                allowed = now;
                break;
            case 2:
            case 3:
            case 4:
            case 5:
                f->used[h] = f->given[h];
                f->open[h] = f->open[h] < f->used[h].slots ? f->open[h] : f->used[h].slots;
                break;
            default:
                ask(f, h + 1, 1000);
                break;
            }
            if (used_rate(f) > allowed)
                fail_msg("seed %llu, step %d: %llu a minute, %llu allowed", (unsigned long long)seed, step,
                         (unsigned long long)used_rate(f), (unsigned long long)allowed);
        }
        fixture_free(f);
    }
}

/* What has not changed is not granted again. */
static void test_same_limit(void **state)
{
    struct fixture *f = fixture_new(10, 0, 4);
    (void)state;
    settle(f, (const uint32_t[]){1000}, 1);
    uint64_t seq = f->given[0].seq;
    sched_gate_limits_changed(f->gate, f->now);
    assert_int_equal(f->given[0].seq, seq);
    f->limit.messages_per_connection++;
    sched_gate_limits_changed(f->gate, f->now);
    assert_true(f->given[0].seq > seq);
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_shares), cmocka_unit_test(test_the_first_lane_gets_a_slot_that_another_holds),
        cmocka_unit_test(test_rate_rests_when_given_back),
        cmocka_unit_test(test_never_exceeds),
        cmocka_unit_test(test_connections_for),
        cmocka_unit_test(test_sticky),
        cmocka_unit_test(test_rate_in_other_units),
        cmocka_unit_test(test_changes_never_exceed),
        cmocka_unit_test(test_same_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
