/* States of a path: what moves them, and how long they last. */
#include "scheduler/gate/gate_internal.h"
#include "tests/support/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

struct fixture {
    struct gate *gate;
    struct pr_now now;
    uint64_t t_seq, seq, suspended_ms;
    uint32_t slots;
    const char *error;
    bool urgent;
    uint64_t silent_until_ms; /* as stored under an earlier gate */
};

static void on_limit(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret)
{
    (void)data;
    (void)destination;
    (void)pool;
    *ret = (struct gate_limit){.connections = 20};
}

static void on_grant(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n)
{
    struct fixture *f = data;
    (void)holder;
    (void)t_seq;
    if (n > 0) {
        f->slots = items[n - 1].slots;
        f->seq = items[n - 1].seq;
    }
}

static void on_moved(void *data, struct pr_slice destination, struct pr_slice pool, enum gate_state from,
                     enum gate_state to, const char *reason, uint64_t for_ms)
{
    struct fixture *f = data;
    (void)destination;
    (void)pool;
    (void)from;
    assert_non_null(reason);
    if (to == GATE_SUSPENDED)
        f->suspended_ms = for_ms;
}

static pr_mono on_silence(void *data, struct pr_slice destination, struct pr_slice pool, struct pr_slice *ret_error)
{
    const struct fixture *f = data;
    bool meant = pr_slice_eq_str(destination, "a") && pr_slice_eq_str(pool, "p");
    *ret_error = PR_SLICE_LIT("421 too much");
    return (pr_mono){meant ? f->silent_until_ms : 0};
}

static void fixture_init(struct fixture *f, uint64_t seed)
{
    static const struct gate_actions actions = {.limit = on_limit, .grant = on_grant, .moved = on_moved, .silence = on_silence};
    struct gate_config c;
    sched_gate_config_default(&c);
    c.seed = seed;
    *f = (struct fixture){.now = {{1000}, {1700000000000}}, .error = "connection refused"};
    f->gate = sched_gate_new(&c, &actions, f, f->now, 1, NULL, 0, true);
}

/* The lane uses all it has, and reports. */
static struct gate_path_info report(struct fixture *f, uint32_t ok, uint32_t failures)
{
    struct gate_path_info info;
    struct gate_want w = {.destination = PR_SLICE_LIT("a"), .pool = PR_SLICE_LIT("p"), .open = f->slots, .wants = 1000,
                          .acked_seq = f->seq, .ok = ok, .site_failures = failures,
                          .accepted = f->slots, .pushback.refused = ok > 0 && failures > 0,
                          .last_error = pr_slice_str(failures > 0 ? f->error : ""), .urgent = f->urgent};
    sched_gate_request(f->gate, f->now, 1, 1, 1, ++f->t_seq, true, &w, 1);
    sched_gate_check_invariants(f->gate);
    assert_int_equal(sched_gate_path_get(f->gate, f->now, PR_SLICE_LIT("a"), PR_SLICE_LIT("p"), &info), 0);
    return info;
}

static enum gate_state ask_silence(struct fixture *f, uint32_t ms, bool all)
{
    struct gate_path_info info;
    struct gate_want w = {.destination = PR_SLICE_LIT("a"), .pool = PR_SLICE_LIT("p"), .wants = 1000, .site_failures = 1,
                          .acked_seq = f->seq, .last_error = PR_SLICE_LIT("421 too much"), .silence_ms = ms, .silence_all = all};
    sched_gate_request(f->gate, f->now, 1, 1, 1, ++f->t_seq, false, &w, 1);
    sched_gate_check_invariants(f->gate);
    assert_int_equal(sched_gate_path_get(f->gate, f->now, PR_SLICE_LIT("a"), PR_SLICE_LIT("p"), &info), 0);
    return info.state;
}

static void pass(struct fixture *f, uint64_t ms)
{
    for (uint64_t end = f->now.mono.ms + ms; f->now.mono.ms < end;) {
        uint64_t step = end - f->now.mono.ms < 20000 ? end - f->now.mono.ms : 20000;
        f->now.mono.ms += step;
        f->now.wall.ms += step;
        sched_gate_tick(f->gate, f->now);
        (void)report(f, 0, 0); /* the lane lives */
    }
}

/* Half as long as the host has been away, from 5 s to 200 s, a quarter more or less; back to the start after a recovery. */
static void test_suspensions(void **state)
{
    struct fixture f;
    (void)state;
    fixture_init(&f, 3);
    uint64_t began_ms = f.now.mono.ms;
    (void)report(&f, 0, 0);
    assert_int_equal(report(&f, 0, 30).state, GATE_SUSPENDED);
    for (size_t i = 0; i < 25; i++) {
        uint64_t base = PR_MIN(PR_MAX((f.now.mono.ms - began_ms) / 2, UINT64_C(5000)), UINT64_C(200000));
        assert_in_range(f.suspended_ms, base * 3 / 4, base * 5 / 4);
        assert_int_equal(report(&f, 0, 0).state, GATE_SUSPENDED);
        assert_int_equal(f.slots, 0);
        pass(&f, f.suspended_ms);
        assert_int_equal(report(&f, 0, 0).state, GATE_PROBE);
        assert_int_equal(f.slots, 1);
        assert_int_equal(report(&f, 0, 1).state, GATE_SUSPENDED);
    }
    struct gate_path_info info = report(&f, 0, 0);
    assert_true(pr_slice_eq_str(info.last_error, "connection refused"));
    pass(&f, f.suspended_ms);
    assert_int_equal(report(&f, 1, 0).state, GATE_SLOW);
    assert_int_equal(report(&f, 1000, 0).state, GATE_NORMAL);
    assert_int_equal(report(&f, 0, 30).state, GATE_SUSPENDED);
    assert_in_range(f.suspended_ms, 3750, 6250);
    sched_gate_free(f.gate);
}

/* After hours, transactional mail gets a probe within a minute, unless the host refuses us or has asked for the wait. */
static void test_urgent_probe(void **state)
{
    static const struct {
        const char *error;
        uint32_t asked_ms;
        enum gate_state then;
    } cases[] = {
        {"connection refused", 0, GATE_PROBE},          {"421 4.3.2 shutting down", 0, GATE_PROBE},
        {"connection refused", 100000, GATE_SUSPENDED}, {"421 4.7.0 slow down", 0, GATE_SUSPENDED},
        {"554 5.7.1 go away", 0, GATE_SUSPENDED},       {"the login was refused: 535 5.7.8 no", 0, GATE_SUSPENDED},
    };
    (void)state;
    for (size_t i = 0; i < 2 * PR_ARRAY_LEN(cases); i++) {
        struct fixture f;
        fixture_init(&f, i);
        f.error = cases[i / 2].error;
        f.urgent = i % 2 == 0;
        (void)report(&f, 0, 30);
        pass(&f, 9 * 3600 * 1000);
        assert_int_equal(report(&f, 0, 1).state, GATE_SUSPENDED);
        if (cases[i / 2].asked_ms > 0)
            (void)ask_silence(&f, cases[i / 2].asked_ms, false);
        f.urgent = true;
        pass(&f, 59000);
        assert_int_equal(report(&f, 0, 0).state, cases[i / 2].then);
        sched_gate_free(f.gate);
    }
}

/* The time is the one that the host named. Then one connection, and one more for each round of successes. */
static void test_silence(void **state)
{
    struct gate_path_info info;
    struct fixture f;
    (void)state;
    fixture_init(&f, 5);
    assert_int_equal(report(&f, 100, 0).state, GATE_NORMAL);
    assert_int_equal(ask_silence(&f, 600000, false), GATE_SUSPENDED);
    assert_int_equal(f.suspended_ms, 600000);
    assert_int_equal(ask_silence(&f, 300000, false), GATE_SUSPENDED); /* heard earlier, or a shorter one */
    assert_int_equal(f.suspended_ms, 600000);
    pass(&f, 599000);
    assert_int_equal(report(&f, 0, 0).state, GATE_SUSPENDED);
    pass(&f, 1000);
    assert_int_equal(report(&f, 0, 0).state, GATE_PROBE);
    assert_int_equal(ask_silence(&f, 600000, false), GATE_SUSPENDED); /* not yet */
    pass(&f, 600000);
    assert_int_equal(report(&f, 1, 0).state, GATE_SLOW);
    for (uint32_t window = 1; window < 20; window++) {
        info = report(&f, 0, 0);
        assert_int_equal(info.window, window);
        (void)report(&f, window, 0);
    }
    assert_int_equal(report(&f, 0, 0).state, GATE_NORMAL);
    sched_gate_free(f.gate);
}

/* A host that is busy for all of our addresses. */
static void test_silence_of_all(void **state)
{
    struct gate_want other = {.destination = PR_SLICE_LIT("a"), .pool = PR_SLICE_LIT("q"), .wants = 5};
    struct gate_path_info info;
    struct fixture f;
    (void)state;
    fixture_init(&f, 6);
    (void)report(&f, 0, 0);
    sched_gate_request(f.gate, f.now, 1, 1, 1, ++f.t_seq, false, &other, 1);
    (void)ask_silence(&f, 60000, false);
    assert_int_equal(sched_gate_path_get(f.gate, f.now, other.destination, other.pool, &info), 0);
    assert_int_equal(info.state, GATE_NORMAL);
    (void)ask_silence(&f, 70000, true);
    assert_int_equal(sched_gate_path_get(f.gate, f.now, other.destination, other.pool, &info), 0);
    assert_int_equal(info.state, GATE_SUSPENDED);
    assert_true(pr_slice_eq_str(info.last_error, "421 too much"));
    sched_gate_free(f.gate);
}

/* A refusing site is given up after a few dozen attempts; failures among successes never kill. */
static void test_dead(void **state)
{
    struct fixture f;
    uint32_t tries = 0;
    (void)state;
    fixture_init(&f, 1);
    (void)report(&f, 0, 0);
    for (enum gate_state s = GATE_NORMAL; s != GATE_SUSPENDED; tries += 4) {
        s = report(&f, 0, 4).state;
        f.now.mono.ms += 100;
    }
    assert_in_range(tries, 10, 40);
    sched_gate_free(f.gate);

    fixture_init(&f, 1);
    (void)report(&f, 0, 0);
    for (int i = 0; i < 300; i++) {
        assert_int_not_equal(report(&f, 1, 9).state, GATE_SUSPENDED);
        f.now.mono.ms += 1000;
    }
    sched_gate_free(f.gate);
}

/* Two gates do not end their suspensions together. */
static void test_jitter(void **state)
{
    struct fixture a, b;
    (void)state;
    fixture_init(&a, 1);
    fixture_init(&b, 2);
    (void)report(&a, 0, 0);
    (void)report(&b, 0, 0);
    (void)report(&a, 0, 30);
    (void)report(&b, 0, 30);
    assert_int_not_equal(a.suspended_ms, b.suspended_ms);
    sched_gate_free(a.gate);
    sched_gate_free(b.gate);
}

/* A new gate lends nothing before the end, and then one connection; also where the silence ended a moment before it began. */
static void test_recalled_silence(void **state)
{
    (void)state;
    for (unsigned over = 0; over < 2; over++) {
        struct fixture f;
        fixture_init(&f, 5);
        f.silent_until_ms = over != 0 ? f.now.mono.ms - 500 : f.now.mono.ms + 600000;
        struct gate_path_info info = report(&f, 0, 0);
        assert_int_equal(info.state, GATE_SUSPENDED);
        assert_int_equal(f.slots, 0);
        assert_true(pr_slice_eq_str(info.last_error, "421 too much"));
        pass(&f, over != 0 ? 1 : 599000);
        assert_int_equal(report(&f, 0, 0).state, over != 0 ? GATE_PROBE : GATE_SUSPENDED);
        pass(&f, 1000);
        assert_int_equal(report(&f, 0, 0).state, GATE_PROBE);
        assert_int_equal(f.slots, 1);
        f.silent_until_ms = 0;
        assert_int_equal(report(&f, 1, 0).state, GATE_SLOW);
        assert_int_equal(f.slots, 1);
        sched_gate_free(f.gate);
    }
}

static void test_flush_of_one_path(void **state)
{
    struct fixture f;
    (void)state;
    fixture_init(&f, 5);
    (void)report(&f, 0, 0);
    assert_int_equal(ask_silence(&f, 600000, false), GATE_SUSPENDED);
    sched_gate_flush_path(f.gate, f.now, PR_SLICE_LIT("a"), PR_SLICE_LIT("other"));
    assert_int_equal(report(&f, 0, 0).state, GATE_SUSPENDED);
    sched_gate_flush_path(f.gate, f.now, PR_SLICE_LIT("a"), PR_SLICE_LIT("p"));
    assert_int_equal(report(&f, 0, 0).state, GATE_PROBE);
    sched_gate_free(f.gate);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_suspensions),
        cmocka_unit_test(test_urgent_probe),
        cmocka_unit_test(test_silence),
        cmocka_unit_test(test_silence_of_all), cmocka_unit_test(test_dead),
        cmocka_unit_test(test_jitter),
        cmocka_unit_test(test_recalled_silence),
        cmocka_unit_test(test_flush_of_one_path),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
