/* The connection rate, with a gate and lanes on a virtual clock. */
#include "deliverer/core/openings.h"
#include "scheduler/gate/gate_internal.h"
#include "tests/support/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { LANES = 4, OPENED_MAX = 20000, RUN_MS = 60000, BOOT = 1 };

struct lane {
    struct dlv_openings openings;
    uint64_t seq, t_seq, asked_ms;
    uint32_t slots, opened;
    bool dead;
};

struct fixture {
    struct gate *gate;
    struct pr_now now;
    uint64_t every_us, epoch, opened_ms[OPENED_MAX];
    size_t n;
    struct lane lanes[LANES];
    struct pr_rng rng;
    unsigned lost_percent;
};

static void on_limit(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret)
{
    const struct fixture *f = data;
    (void)destination;
    (void)pool;
    *ret = (struct gate_limit){.connections = 40, .rate_per_ms = 1000, .open_every_us = f->every_us};
}

static void on_grant(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n)
{
    struct fixture *f = data;
    struct lane *l = &f->lanes[holder - 1];
    (void)t_seq;
    if (n == 0 || pr_rng_next(&f->rng) % 100 < f->lost_percent)
        return;
    l->seq = items[0].seq;
    l->slots = items[0].slots;
    dlv_openings_granted(&l->openings, &items[0].openings, (pr_mono){l->asked_ms}, f->now.mono);
}

static void new_gate(struct fixture *f)
{
    static const struct gate_actions actions = {.limit = on_limit, .grant = on_grant};
    struct gate_config c;
    sched_gate_config_default(&c);
    c.first_window = UINT32_MAX;
    sched_gate_free(f->gate);
    f->gate = sched_gate_new(&c, &actions, f, f->now, ++f->epoch, NULL, 0, true);
}

/* Each connection carries one message, so the lane always wants another. Two lanes share a source. */
static void step(struct fixture *f, unsigned i)
{
    struct lane *l = &f->lanes[i];
    while (l->slots > 0 && dlv_openings_take(&l->openings, l->slots, f->now.mono)) {
        assert_true(f->n < OPENED_MAX);
        f->opened_ms[f->n++] = f->now.mono.ms;
        l->opened++;
    }
    if (f->now.mono.ms - l->asked_ms < (l->openings.wanted > 0 && l->openings.told == 0 ? 3 : 1000))
        return;
    l->asked_ms = f->now.mono.ms;
    l->openings.told = l->openings.wanted;
    const struct gate_want w = {.destination = PR_SLICE_LIT("big.example"),
                                .pool = i < 2 ? PR_SLICE_LIT("a") : PR_SLICE_LIT("b"),
                                .wants = 10,
                                .acked_seq = l->seq,
                                .openings = l->openings.told};
    sched_gate_request(f->gate, f->now, i + 1, BOOT, f->epoch, ++l->t_seq, true, &w, 1);
}

static void run(struct fixture *f, uint64_t for_ms)
{
    for (uint64_t t = 0; t < for_ms; t++, f->now.mono.ms++) {
        if (sched_gate_deadline(f->gate).ms <= f->now.mono.ms)
            sched_gate_tick(f->gate, f->now);
        for (unsigned i = 0; i < LANES; i++)
            if (!f->lanes[i].dead)
                step(f, i);
    }
}

static struct fixture *start(uint64_t every_ms, unsigned lost_percent)
{
    struct fixture *f = pr_new(struct fixture);
    f->now = (struct pr_now){{5000}, {1700000000000}};
    f->every_us = every_ms * 1000;
    f->lost_percent = lost_percent;
    pr_rng_init(&f->rng, every_ms);
    new_gate(f);
    return f;
}

static void finish(struct fixture *f)
{
    for (size_t i = 1; i < f->n; i++)
        assert_true(f->opened_ms[i] - f->opened_ms[i - 1] >= f->every_us / 1000);
    sched_gate_free(f->gate);
    pr_free(f);
}

static void test_the_rate_is_used_and_shared(void **unused)
{
    static const uint64_t intervals_ms[] = {10, 200, 1000, 4000};
    (void)unused;
    for (size_t k = 0; k < PR_ARRAY_LEN(intervals_ms); k++) {
        struct fixture *f = start(intervals_ms[k], 0);
        run(f, RUN_MS);
        assert_true(f->n >= RUN_MS / intervals_ms[k] * 9 / 10);
        for (unsigned i = 0; i < LANES; i++)
            assert_true(f->lanes[i].opened >= f->n / LANES / 2);
        finish(f);
    }
}

static void test_lost_grants_and_new_gates_exceed_nothing(void **unused)
{
    (void)unused;
    struct fixture *f = start(300, 20);
    for (unsigned i = 0; i < 8; i++) {
        run(f, 7001);
        new_gate(f);
    }
    assert_true(f->n >= 80);
    finish(f);
}

static void test_a_silent_lane_keeps_no_place(void **unused)
{
    (void)unused;
    struct fixture *f = start(4000, 0);
    run(f, 10000);
    f->lanes[0].dead = f->lanes[1].dead = f->lanes[2].dead = true;
    uint32_t before = f->lanes[3].opened;
    run(f, 40000);
    assert_true(f->lanes[3].opened - before >= 8);
    finish(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_rate_is_used_and_shared),
        cmocka_unit_test(test_lost_grants_and_new_gates_exceed_nothing),
        cmocka_unit_test(test_a_silent_lane_keeps_no_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
