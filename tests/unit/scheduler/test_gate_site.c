/* Several sources toward one destination: each within its own limit, all of them within that of the destination, at any
 * moment and whatever arrives in what order; and nobody is forgotten. */
#include "scheduler/gate/gate_internal.h"

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "tests/support/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

enum { SOURCES = 3, LANES = 2 };
static const char *const names[SOURCES] = {"ip-1", "ip-2", "ip-3"};

struct lease {
    uint64_t seq, rate;
    uint32_t slots;
};
struct fixture {
    struct gate *gate;
    struct gate_limit limit;
    struct lease given[LANES][SOURCES], used[LANES][SOURCES];
    uint32_t open[LANES][SOURCES];
    struct pr_now now;
    uint64_t t_seq;
    bool urgent[SOURCES], withheld[SOURCES];
    uint32_t idle_ms[SOURCES];
};

static void on_limit(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret)
{
    (void)destination;
    (void)pool;
    *ret = ((const struct fixture *)data)->limit;
}

static void on_grant(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n)
{
    struct fixture *f = data;
    (void)t_seq;
    for (size_t i = 0; i < n; i++) {
        size_t s = (size_t)(items[i].pool.ptr[3] - '1');
        f->given[holder - 1][s] = (struct lease){items[i].seq, items[i].rate_count, items[i].slots};
        f->idle_ms[s] = items[i].idle_ms;
        f->withheld[s] = items[i].withheld;
        if (f->limit.rate_count != 0 && items[i].slots > 0)
            assert_true(items[i].rate_count > 0);
    }
}

static struct fixture *fixture_new(uint32_t each, uint32_t all, uint64_t rate)
{
    static const struct gate_actions actions = {.limit = on_limit, .grant = on_grant};
    struct fixture *f = pr_new(struct fixture);
    struct gate_config c;
    sched_gate_config_default(&c);
    c.first_window = UINT32_MAX;
    f->limit = (struct gate_limit){.connections = each, .messages_per_connection = 100, .recipients_per_message = 100,
                                   .rate_count = rate, .rate_per_ms = 1000, .all_connections = all, .all_rate_count = rate};
    f->now = (struct pr_now){{1000}, {1700000000000}};
    f->gate = sched_gate_new(&c, &actions, f, f->now, 3, NULL, 0, true);
    return f;
}

static void fixture_free(struct fixture *f)
{
    sched_gate_free(f->gate);
    pr_free(f);
}

static void ask(struct fixture *f, size_t lane, const uint32_t *wants)
{
    struct gate_want w[SOURCES];
    for (size_t s = 0; s < SOURCES; s++) {
        const struct lease *used = &f->used[lane][s];
        w[s] = (struct gate_want){.destination = PR_SLICE_LIT("a"), .pool = pr_slice_str(names[s]), .open = f->open[lane][s],
                                  .wants = wants[s], .acked_seq = f->open[lane][s] <= used->slots ? used->seq : 0,
                                  .urgent = f->urgent[s], .accepted = f->open[lane][s]};
    }
    sched_gate_request(f->gate, f->now, lane + 1, 1, 3, ++f->t_seq, true, w, SOURCES);
    sched_gate_check_invariants(f->gate);
}

static void settle(struct fixture *f, const uint32_t *wants)
{
    for (int round = 0; round < 8; round++)
        for (size_t l = 0; l < LANES; l++) {
            for (size_t s = 0; s < SOURCES; s++) {
                f->used[l][s] = f->given[l][s];
                f->open[l][s] = PR_MIN(wants[s], f->used[l][s].slots);
            }
            ask(f, l, wants);
        }
}

static uint32_t slots_of(const struct fixture *f, size_t source)
{
    return f->given[0][source].slots + f->given[1][source].slots;
}

static struct path *report(struct fixture *f, unsigned source, uint32_t wants)
{
    char name[16];
    (void)snprintf(name, sizeof name, "ip-1-%u", source);
    const struct path *p = sched_path_find(f->gate, PR_SLICE_LIT("a"), pr_slice_str(name));
    const struct gate_want w = {.destination = PR_SLICE_LIT("a"), .pool = pr_slice_str(name), .wants = wants,
                                .acked_seq = p == NULL ? 0 : pr_list_entry(p->entries.next, struct entry, of_path)->seq};
    sched_gate_request(f->gate, f->now, 1, 1, 3, ++f->t_seq, false, &w, 1);
    sched_gate_check_invariants(f->gate);
    return sched_path_find(f->gate, w.destination, w.pool);
}

static void test_only_news_makes_it_visit_a_hundred_sources(void **state)
{
    struct fixture *f = fixture_new(1, 1, 0);
    (void)state;
    for (unsigned i = 0; i < 200; i++)
        (void)report(f, i % 100, 1000);
    const struct path *next = report(f, 1, 1000);
    uint64_t step = next->site->step;
    for (unsigned i = 0; i < 100; i++)
        assert_int_equal(report(f, i, 900)->site->step, step);
    assert_true(sched_gate_deadline(f->gate).ms <= 1100);
    f->now.mono.ms = 1100;
    sched_gate_tick(f->gate, f->now);
    assert_true(next->site->step > step);
    assert_int_equal(next->charged, 0);
    (void)report(f, 0, 0);
    (void)report(f, 0, 0); /* acknowledges */
    assert_int_equal(next->charged, 1);
    fixture_free(f);
}

/* The host takes four connections from all sources. The second one begins when the first has them. */
static void test_a_late_source_is_told_from_a_blocked_one(void **state)
{
    (void)state;
    for (unsigned blocked = 0; blocked < 3; blocked++) {
        uint32_t each = blocked == 2 ? 1 : 4;
        struct fixture *f = fixture_new(each, 100, 0);
        uint32_t *open = f->open[0], sent[2] = {0};
        for (unsigned second = 0; second < 600; second++) {
            for (size_t s = 0; s < (second < 100 ? 1 : 2); s++) {
                const struct lease has = f->given[0][s];
                open[s] = s == 1 && blocked ? 0 : PR_MIN(has.slots, 4 - open[1 - s]);
                const struct gate_want w = {.destination = PR_SLICE_LIT("a"), .pool = pr_slice_str(names[s]), .open = open[s], .wants = 1000,
                                            .acked_seq = has.seq, .ok = open[s], .accepted = open[s],
                                            .site_failures = open[s] == 0 ? has.slots : 0, .pushback.refused = open[s] == 0 ? 0 : has.slots - open[s]};
                sched_gate_request(f->gate, f->now, 1, 1, 3, ++f->t_seq, false, &w, 1);
                sched_gate_check_invariants(f->gate);
                sent[s] += second < 100 ? 0 : open[s];
            }
            assert_true(second == 0 || open[0] > 0);
            f->now.mono.ms += 1000;
            sched_gate_tick(f->gate, f->now);
        }
        assert_in_range(sent[0] + sent[1], 500 * each - 10, 500 * each);
        assert_true(blocked || sent[1] > 800);
        assert_int_equal(sched_network_limit(sched_path_find(f->gate, PR_SLICE_LIT("a"), pr_slice_str(names[0]))->site), blocked ? 0 : 4);
        fixture_free(f);
    }
}

struct narrow_host {
    uint32_t connections;   /* from all sources; it takes one from each */
    unsigned blocks_last_s; /* for so long it refuses the last source in any case */
    uint32_t sent[SOURCES]; /* in half an hour */
};

static struct narrow_host send_to(struct narrow_host h)
{
    struct fixture *f = fixture_new(1, 100, 0);
    uint32_t *open = f->open[0];
    for (unsigned second = 0; second < 1800; second++) {
        for (size_t s = 0; s < SOURCES; s++) {
            const struct lease has = f->given[0][s];
            bool blocked = s == SOURCES - 1 && second < h.blocks_last_s;
            open[s] = blocked ? 0 : PR_MIN(has.slots, h.connections - open[(s + 1) % SOURCES] - open[(s + 2) % SOURCES]);
            const struct gate_want w = {.destination = PR_SLICE_LIT("a"), .pool = pr_slice_str(names[s]), .open = open[s], .wants = 1000,
                                        .acked_seq = has.seq, .ok = open[s], .accepted = open[s],
                                        .site_failures = has.slots - open[s], .last_error = PR_SLICE_LIT("421 busy")};
            sched_gate_request(f->gate, f->now, 1, 1, 3, ++f->t_seq, false, &w, 1);
            h.sent[s] += open[s];
        }
        f->now.mono.ms += 1000;
        sched_gate_tick(f->gate, f->now);
    }
    fixture_free(f);
    return h;
}

static void test_a_late_source_gets_a_turn_if_none_can_spare_a_connection(void **state)
{
    (void)state;
    assert_in_range(send_to((struct narrow_host){.connections = 2}).sent[2], 1100, 1800);
    assert_in_range(send_to((struct narrow_host){.connections = 1}).sent[2], 300, 1800);
}

static void test_a_source_is_tried_again_after_an_accident(void **state)
{
    (void)state;
    assert_in_range(send_to((struct narrow_host){.connections = 2, .blocks_last_s = 200}).sent[2], 300, 1800);
}

static void test_a_blocked_source_costs_the_others_little(void **state)
{
    const struct narrow_host h = send_to((struct narrow_host){.connections = 2, .blocks_last_s = 1800});
    (void)state;
    assert_in_range(h.sent[0] + h.sent[1], 3580, 3600);
}

static void test_shares(void **state)
{
    static const struct {
        uint32_t each, all, wants[SOURCES], slots[SOURCES];
    } cases[] = {
        {20, 20, {1000, 0, 0}, {20, 0, 0}},
        {5, 20, {1000, 0, 0}, {5, 0, 0}},       /* its own limit */
        {20, 20, {1000, 1000, 0}, {10, 10, 0}}, /* that of the destination */
        {5, 12, {1000, 1000, 1000}, {4, 4, 4}},
        {20, 20, {1000, 1, 1000}, {10, 1, 9}},   /* what one does not need is for the others */
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct fixture *f = fixture_new(cases[i].each, cases[i].all, 0);
        uint32_t sum = 0;
        settle(f, cases[i].wants);
        for (size_t s = 0; s < SOURCES; s++) {
            sum += slots_of(f, s);
            if (slots_of(f, s) != cases[i].slots[s])
                fail_msg("case %zu: source %zu has %u, not %u", i, s, slots_of(f, s), cases[i].slots[s]);
        }
        assert_true(sum <= cases[i].all);
        fixture_free(f);
    }
}

/* Fewer connections, or messages in the rate, than sources: each has its turn. */
static void test_turns(void **state)
{
    static const uint32_t wants[SOURCES] = {1000, 1000, 1000};
    (void)state;
    for (uint64_t rate = 0; rate < 2; rate++) {
        struct fixture *f = fixture_new(rate == 0 ? 1 : 10, rate == 0 ? 1 : 10, rate);
        bool had[SOURCES] = {false};
        for (int minute = 0; minute < 12; minute++) {
            settle(f, wants);
            f->now.mono.ms += 1000; /* what the last one has given back of the rate rests for so long */
            sched_gate_tick(f->gate, f->now);
            settle(f, wants);
            for (size_t s = 0; s < SOURCES; s++)
                had[s] = had[s] || slots_of(f, s) > 0;
            f->now.mono.ms += 59000;
        }
        assert_true(had[0] && had[1] && had[2]);
        fixture_free(f);
    }
}

static void test_urgent_source_goes_first(void **state)
{
    static const uint32_t wants[SOURCES] = {1000, 1000, 1};
    (void)state;
    for (uint32_t all = 1; all <= 2; all++) {
        struct fixture *f = fixture_new(all, all, 0);
        settle(f, wants);
        assert_true(slots_of(f, 2) == 0 && f->withheld[2]);
        f->urgent[2] = true;
        settle(f, wants);
        assert_int_equal(slots_of(f, 2), 1);
        /* Its mail is with a lane now, which has yet to connect: the next urgent source must not take the place. */
        f->urgent[2] = false;
        f->urgent[1] = true;
        settle(f, wants);
        assert_int_equal(slots_of(f, 2), 1);
        fixture_free(f);
    }
}

/* A turn does not move because other sources come and go, and lanes hear when somebody waits for their idle connections. */
static void test_line(void **state)
{
    struct fixture *f = fixture_new(1, 1, 0);
    (void)state;
    settle(f, (const uint32_t[]){0, 5, 0});
    assert_true(slots_of(f, 1) == 1 && f->idle_ms[1] == 0);
    settle(f, (const uint32_t[]){0, 5, 5});
    settle(f, (const uint32_t[]){5, 5, 5});
    assert_true(slots_of(f, 1) == 1 && f->idle_ms[1] == 1);
    settle(f, (const uint32_t[]){5, 0, 5});
    assert_int_equal(slots_of(f, 2), 1);
    settle(f, (const uint32_t[]){0, 0, 5});
    assert_true(slots_of(f, 2) == 1 && f->idle_ms[2] == 0);
    fixture_free(f);
}

/* Lanes take grants late, open what they may: what is open never exceeds the destination's limit, nor a source its own. */
static void test_never_exceeds(void **state)
{
    unsigned used_up = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct pr_rng rng;
        pr_rng_init(&rng, seed);
        uint32_t all = 1 + (uint32_t)pr_rng_below(&rng, 12), each = 1 + (uint32_t)pr_rng_below(&rng, all);
        struct fixture *f = fixture_new(each, all, pr_rng_below(&rng, 2) * (1 + pr_rng_below(&rng, 6)));
        uint32_t wants[LANES][SOURCES] = {{0}}, most = 0;
        for (int step = 0; step < 2000; step++) {
            size_t l = pr_rng_below(&rng, LANES), s = pr_rng_below(&rng, SOURCES);
            uint32_t total = 0;
            f->now.mono.ms += pr_rng_below(&rng, 500);
            switch (pr_rng_below(&rng, 4)) {
            case 0:
                wants[l][s] = (uint32_t)pr_rng_below(&rng, 30);
                break;
            case 1: /* a grant takes effect; nothing more is opened beyond it */
                f->used[l][s] = f->given[l][s];
                break;
            case 2: /* connections come and go */
                f->open[l][s] = f->open[l][s] >= f->used[l][s].slots ? (uint32_t)pr_rng_below(&rng, f->open[l][s] + 1)
                                                                     : (uint32_t)pr_rng_below(&rng, f->used[l][s].slots + 1);
                break;
            default:
                ask(f, l, wants[l]);
                break;
            }
            for (size_t i = 0; i < SOURCES; i++) {
                assert_true(f->open[0][i] + f->open[1][i] <= each);
                total += f->open[0][i] + f->open[1][i];
            }
            assert_true(total <= all);
            most = PR_MAX(most, total);
        }
        used_up += most == PR_MIN(all, each * SOURCES);
        fixture_free(f);
    }
    assert_true(used_up > 30);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_shares),
        cmocka_unit_test(test_a_late_source_gets_a_turn_if_none_can_spare_a_connection),
        cmocka_unit_test(test_a_source_is_tried_again_after_an_accident),
        cmocka_unit_test(test_a_blocked_source_costs_the_others_little),
        cmocka_unit_test(test_a_late_source_is_told_from_a_blocked_one),
        cmocka_unit_test(test_only_news_makes_it_visit_a_hundred_sources),
        cmocka_unit_test(test_turns),
        cmocka_unit_test(test_urgent_source_goes_first),
        cmocka_unit_test(test_line),
        cmocka_unit_test(test_never_exceeds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
