/* What a gate records of what lanes may hold, and what the next gate makes of it. */
#include "scheduler/gate/gate_internal.h"
#include "tests/support/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

enum { HOLDERS = 4, BOOT = 1, RECORDS = 4096, LIMIT = 20 };

struct fixture {
    struct gate *gate;
    struct pr_now now;
    struct gate_limit limit;
    uint64_t epoch, t_seq;
    uint64_t seq[HOLDERS + 1];   /* of the last destination that was asked for */
    uint32_t slots[HOLDERS + 1];
    uint64_t rate[HOLDERS + 1];
    struct gate_record stored[RECORDS];
    size_t n_stored, n_writes;
    bool covered, open, refuse;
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
        f->seq[holder] = items[i].seq;
        f->slots[holder] = items[i].slots;
        f->rate[holder] = items[i].rate_count;
    }
}

static void store(struct fixture *f, const struct gate_record *r)
{
    size_t i = 0;
    while (i < f->n_stored && (f->stored[i].holder != r->holder || f->stored[i].part != r->part))
        i++;
    assert_true(i < RECORDS);
    f->stored[i] = *r;
    f->n_stored = PR_MAX(f->n_stored, i + 1);
}

static bool on_record(void *data, const struct gate_record *items, size_t n, bool covered)
{
    struct fixture *f = data;
    assert_false(f->open);
    if (f->refuse)
        return false;
    for (size_t i = 0; i < n; i++)
        store(f, &items[i]);
    f->n_writes++;
    f->open = true;
    f->covered = f->covered || covered;
    return true;
}

static void recorded(struct fixture *f)
{
    while (f->open) {
        f->open = false;
        sched_gate_recorded(f->gate, f->now, true);
        sched_gate_check_invariants(f->gate);
    }
}

/* The next leader's gate. `keeps`: its version writes records. */
static void lead(struct fixture *f, size_t n_members, bool keeps)
{
    static const struct gate_actions actions = {.limit = on_limit, .grant = on_grant, .record = on_record};
    static const uint64_t members[] = {1, 2, 3, 4};
    struct gate_config c;
    sched_gate_config_default(&c);
    c.first_window = UINT32_MAX;
    sched_gate_free(f->gate);
    f->open = false;
    f->gate = sched_gate_new(&c, &actions, f, f->now, ++f->epoch, members, n_members, true);
    if (keeps)
        sched_gate_keep(f->gate, f->now, f->stored, f->n_stored, f->covered);
    recorded(f);
}

static void start(struct fixture *f, bool keeps)
{
    *f = (struct fixture){.now = {{1000}, {1700000000000}}, .limit = {.connections = LIMIT, .messages_per_connection = 100,
                                                                      .recipients_per_message = 100, .rate_per_ms = 60000}};
    lead(f, 0, keeps);
}

static void later(struct fixture *f, uint64_t ms)
{
    f->now.mono.ms += ms;
    for (int i = 0; i < 20 && sched_gate_deadline(f->gate).ms <= f->now.mono.ms; i++)
        sched_gate_tick(f->gate, f->now);
    recorded(f);
}

/* The lane has `open` connections, and work for `wants`; acknowledges the last grant. */
static void ask(struct fixture *f, uint64_t holder, const char *name, const char *pool, uint32_t open, uint32_t wants)
{
    struct gate_want w = {.destination = pr_slice_str(name), .pool = pr_slice_str(pool), .open = open, .wants = wants,
                          .acked_seq = f->seq[holder], .accepted = open};
    sched_gate_request(f->gate, f->now, holder, BOOT, f->epoch, ++f->t_seq, false, &w, 1);
    sched_gate_check_invariants(f->gate);
}

static void hear(struct fixture *f, uint64_t holder, const char *name, uint32_t open)
{
    struct gate_want w = {.destination = pr_slice_str(name), .open = open, .wants = open, .acked_seq = f->seq[holder]};
    sched_gate_request(f->gate, f->now, holder, BOOT, f->epoch, ++f->t_seq, true, &w, open > 0);
    w.acked_seq = f->seq[holder];
    sched_gate_request(f->gate, f->now, holder, BOOT, f->epoch, ++f->t_seq, true, &w, open > 0);
}

static void test_steps(void **state)
{
    (void)state;
    for (uint64_t n = 0, last = 0; n < 5000; n++) {
        uint64_t v = sched_held_value(sched_held_step(n));
        assert_true(v >= n && v >= last && (n < 2 || v < 2 * n));
        last = v;
    }
    assert_true(sched_held_value(255) >= UINT64_MAX / 32);
}

static void test_one_needs_no_record(void **state)
{
    struct fixture f;
    char name[16];
    (void)state;
    start(&f, true);
    size_t before = f.n_writes;
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(name, sizeof name, "d%d", i);
        f.seq[1 + i % 4] = 0;
        ask(&f, 1 + (uint64_t)i % 4, name, "", 0, 1);
        assert_int_equal(f.slots[1 + i % 4], 1);
    }
    assert_int_equal(f.n_writes, before);
    sched_gate_free(f.gate);
}

static void test_more_wait_for_the_record(void **state)
{
    struct fixture f;
    (void)state;
    start(&f, true);
    size_t before = f.n_writes;
    ask(&f, 1, "a", "", 0, 100);
    assert_int_equal(f.slots[1], 1);
    recorded(&f);
    assert_int_equal(f.slots[1], LIMIT);
    for (int i = 0; i < 100; i++) {
        later(&f, 1000);
        ask(&f, 1, "a", "", (uint32_t)i % LIMIT, 10 + 90 * ((uint32_t)i % 2));
        recorded(&f);
    }
    assert_int_equal(f.n_writes, before + 1); /* steady mail writes nothing */
    sched_gate_free(f.gate);
}

static void test_missing_lane_holds_back_its_record(void **state)
{
    struct fixture f;
    (void)state;
    start(&f, true);
    ask(&f, 1, "a", "", 0, 8);
    recorded(&f);
    assert_int_equal(f.slots[1], 4);
    lead(&f, 2, true); /* lane 1 does not come back */
    f.seq[2] = 0;
    hear(&f, 2, "a", 0);
    ask(&f, 2, "a", "", 0, 1000);
    recorded(&f);
    assert_int_equal(f.slots[2], 0); /* it may still come */
    later(&f, 2000);
    ask(&f, 2, "a", "", 0, 1000);
    recorded(&f);
    assert_int_equal(f.slots[2], LIMIT - 4 - 1);
    ask(&f, 3, "b", "", 0, 1000);
    recorded(&f);
    assert_int_equal(f.slots[3], LIMIT - 1);
    later(&f, 20 * 1000);
    ask(&f, 2, "a", "", 15, 1000);
    assert_int_equal(f.slots[2], LIMIT - 4 - 1);
    for (int i = 0; i < 8; i++) {
        later(&f, 10 * 1000);
        ask(&f, 2, "a", "", 15, 1000);
        recorded(&f);
    }
    assert_int_equal(f.slots[2], LIMIT); /* its lease has ended */
    sched_gate_free(f.gate);
}

/* A leader of an older version lent without records: the next one waits, and then records what lanes have. */
static void test_after_an_older_leader(void **state)
{
    struct fixture f;
    (void)state;
    start(&f, false);
    ask(&f, 1, "a", "", 0, 1000);
    assert_int_equal(f.slots[1], LIMIT);
    lead(&f, 2, true);
    assert_false(f.covered);
    f.seq[2] = 0;
    hear(&f, 2, "a", 0);
    later(&f, 5000);
    ask(&f, 2, "b", "", 0, 10);
    assert_int_equal(f.slots[2], 0);
    hear(&f, 1, "a", 12);
    recorded(&f);
    assert_true(f.covered);
    lead(&f, 2, true);
    f.seq[2] = 0;
    hear(&f, 2, "a", 0);
    later(&f, 2000);
    ask(&f, 2, "a", "", 0, 1000);
    recorded(&f);
    assert_int_equal(f.slots[2], LIMIT - 12 - 1);
    sched_gate_free(f.gate);
}

static void test_rate(void **state)
{
    struct fixture f;
    (void)state;
    start(&f, true);
    f.limit.rate_count = 60;
    size_t before = f.n_writes;
    ask(&f, 1, "a", "", 0, 1);
    assert_int_equal(f.rate[1], 1);
    assert_int_equal(f.n_writes, before);
    ask(&f, 1, "a", "", 1, 2);
    recorded(&f);
    assert_int_equal(f.rate[1], 60);
    lead(&f, 2, true);
    f.seq[2] = 0;
    hear(&f, 2, "a", 0);
    later(&f, 2000);
    ask(&f, 2, "a", "", 0, 5);
    recorded(&f);
    assert_int_equal(f.slots[2], 0); /* all of it may still be in use */
    f.seq[2] = 0;
    ask(&f, 2, "b", "", 0, 5);
    recorded(&f);
    assert_int_equal(f.rate[2], 59);
    sched_gate_free(f.gate);
}

/* Each source has its own records, and the destination one for their sum. */
static void test_sources(void **state)
{
    struct fixture f;
    (void)state;
    start(&f, true);
    f.limit.connections = 4; /* for each source */
    f.limit.all_connections = LIMIT;
    ask(&f, 1, "a", "s1", 0, 100);
    recorded(&f);
    assert_int_equal(f.slots[1], 4);
    f.seq[1] = 0;
    ask(&f, 1, "a", "s2", 0, 3);
    recorded(&f);
    assert_int_equal(f.slots[1], 2);
    lead(&f, 2, true);
    hear(&f, 2, "a", 0);
    later(&f, 2000);
    for (int i = 1; i <= 3; i++) {
        static const char *const names[] = {"", "s1", "s2", "s3"};
        static const uint32_t left[] = {0, 0, 4 - 2 - 1, 4 - 1};
        f.seq[2] = f.slots[2] = 0;
        ask(&f, 2, "a", names[i], 0, 100);
        recorded(&f);
        assert_int_equal(f.slots[2], left[i]);
    }
    sched_gate_free(f.gate);
}

static void test_records_fall(void **state)
{
    struct fixture f;
    (void)state;
    start(&f, true);
    ask(&f, 1, "a", "", 0, 1000);
    recorded(&f);
    assert_int_equal(f.slots[1], LIMIT);
    ask(&f, 1, "a", "", 0, 0);
    later(&f, 10 * 60 * 1000);
    later(&f, 10 * 60 * 1000);
    for (size_t i = 0; i < f.n_stored; i++)
        for (size_t k = 0; k < GATE_RECORD_STEPS; k++)
            assert_int_equal(f.stored[i].steps[k], 0);
    sched_gate_free(f.gate);
}

static void test_refused_record(void **state)
{
    struct fixture f;
    (void)state;
    start(&f, true);
    f.refuse = true;
    ask(&f, 1, "a", "", 0, 1000);
    assert_int_equal(f.slots[1], 1);
    f.refuse = false;
    later(&f, 1000);
    assert_int_equal(f.slots[1], LIMIT);
    sched_gate_free(f.gate);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_steps),
        cmocka_unit_test(test_one_needs_no_record),
        cmocka_unit_test(test_more_wait_for_the_record),
        cmocka_unit_test(test_missing_lane_holds_back_its_record),
        cmocka_unit_test(test_after_an_older_leader),
        cmocka_unit_test(test_rate),
        cmocka_unit_test(test_sources),
        cmocka_unit_test(test_records_fall),
        cmocka_unit_test(test_refused_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
