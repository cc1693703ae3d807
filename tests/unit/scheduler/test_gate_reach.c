/* Who gets the slots of a destination that some deliverers cannot reach, and whose fault it is. */
#include "scheduler/gate/gate.h"
#include "scheduler/gate/path_key.h"
#include "tests/support/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* A2 is a second lane of the deliverer A. */
enum holder { A = 1, A2, B, C, HOLDERS };

struct bench {
    struct gate *gate;
    struct pr_now now;
    uint64_t t_seq;
    struct gate_slot given[HOLDERS];
    const char *pool[HOLDERS];
    char destination[16];
};

static void on_limit(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret)
{
    (void)data;
    (void)destination;
    (void)pool;
    *ret = (struct gate_limit){.connections = 4};
}

static void on_grant(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n)
{
    struct bench *b = data;
    (void)t_seq;
    if (n > 0)
        b->given[holder] = items[n - 1];
}

static uint64_t boot_of(enum holder h) { return h == A2 ? A : h; }

static bool ranks_in_order(const char *destination)
{
    uint64_t path = sched_path_hash(pr_slice_str(destination), PR_SLICE_LIT(""));
    for (enum holder h = A; h < C; h++)
        if (sched_path_rank(path, h) < sched_path_rank(path, h + 1))
            return false;
    return true;
}

static void begin(struct bench *b, enum holder last)
{
    static const struct gate_actions actions = {.limit = on_limit, .grant = on_grant};
    struct gate_config c;
    sched_gate_config_default(&c);
    c.first_window = UINT32_MAX;
    *b = (struct bench){.now = {{1000}, {1700000000000}}};
    for (unsigned i = 0; i == 0 || !ranks_in_order(b->destination); i++)
        (void)snprintf(b->destination, sizeof b->destination, "d%u", i);
    b->gate = sched_gate_new(&c, &actions, b, b->now, 3, NULL, 0, true);
    for (enum holder h = A; h <= last; h++)
        sched_gate_lane_up(b->gate, b->now, h, boot_of(h));
}

/* The second request acknowledges the answer to the first. */
static void report(struct bench *b, enum holder h, struct gate_want w)
{
    w.destination = pr_slice_str(b->destination);
    w.pool = pr_slice_str(b->pool[h]);
    for (int i = 0; i < 2; i++, w.ok = w.site_failures = 0) {
        w.acked_seq = b->given[h].seq;
        sched_gate_request(b->gate, b->now, h, boot_of(h), 3, ++b->t_seq, false, &w, 1);
    }
    sched_gate_check_invariants(b->gate);
}

static void wants(struct bench *b, enum holder h, uint32_t n, enum mail_reach reach)
{
    report(b, h, (struct gate_want){.wants = n, .reach = reach});
}

static void succeeds(struct bench *b, enum holder h) { report(b, h, (struct gate_want){.wants = 100, .ok = 1}); }

static void test_the_next_deliverer_tries_until_none_is_left(void **state)
{
    struct bench b;
    (void)state;
    begin(&b, C);
    for (enum holder h = A; h <= C; h++)
        wants(&b, h, 100, MAIL_REACH_FINE);
    assert_true(b.given[A].slots == 4 && b.given[A].standing == MAIL_STANDING_ONE_OF_MANY);
    wants(&b, A, 100, MAIL_REACH_FAILING);
    assert_true(b.given[A].slots + b.given[A2].slots == 0 && b.given[B].slots == 4);
    wants(&b, B, 100, MAIL_REACH_FAILING);
    assert_true(b.given[C].slots == 4 && b.given[A].standing == MAIL_STANDING_ONE_OF_MANY);
    wants(&b, A2, 0, MAIL_REACH_FINE);
    wants(&b, C, 100, MAIL_REACH_FAILING);
    assert_true(b.given[C].slots == 4 && b.given[C].standing == MAIL_STANDING_ALONE);
    sched_gate_free(b.gate);
}

static void test_a_failing_deliverer_gets_no_spare_slots(void **state)
{
    struct bench b;
    (void)state;
    begin(&b, B);
    wants(&b, A, 100, MAIL_REACH_FINE);
    wants(&b, B, 1, MAIL_REACH_FINE);
    wants(&b, A, 100, MAIL_REACH_FAILING);
    assert_true(b.given[A].slots == 0 && b.given[B].slots == 1);
    sched_gate_free(b.gate);
}

static void test_a_slow_deliverer_that_asks_late_probes_at_once(void **state)
{
    struct bench b;
    (void)state;
    begin(&b, B);
    sched_gate_lane_slow(b.gate, b.now, B, true);
    wants(&b, A, 100, MAIL_REACH_FINE);
    report(&b, A, (struct gate_want){.wants = 100, .site_failures = 10, .reach = MAIL_REACH_FAILING});
    assert_int_equal(b.given[A].slots, 0);
    wants(&b, B, 100, MAIL_REACH_FINE);
    assert_int_equal(b.given[B].slots, 1);
    report(&b, B, (struct gate_want){.wants = 100, .site_failures = 1});
    wants(&b, B, 100, MAIL_REACH_FINE);
    assert_int_equal(b.given[A].slots + b.given[B].slots, 0);
    sched_gate_free(b.gate);
}

static void test_a_refusal_without_a_reply_is_soon_tried_again(void **state)
{
    (void)state;
    for (unsigned replied = 0; replied < 2; replied++) {
        struct bench b;
        begin(&b, B);
        wants(&b, A, 100, MAIL_REACH_FINE);
        struct gate_want w = {.open = 4, .wants = 100, .ok = 100, .accepted = 4};
        b.now.mono.ms += 4000;
        report(&b, A, w);
        w.open = w.accepted = 3;
        struct gate_want refusal = w;
        refusal.destination = pr_slice_str(b.destination);
        refusal.pushback.refused = 1;
        refusal.last_error = pr_slice_str(replied ? "421 too many connections" : "connection refused");
        sched_gate_request(b.gate, b.now, A, A, 3, ++b.t_seq, false, &refusal, 1);
        assert_int_equal(b.given[A].slots, 3);
        b.now.mono.ms += 1000;
        report(&b, A, w);
        assert_int_equal(b.given[A].slots, replied ? 3 : 4);
        sched_gate_free(b.gate);
    }
}

static void test_a_lone_deliverer_keeps_its_slots(void **state)
{
    struct bench b;
    (void)state;
    begin(&b, A2);
    wants(&b, A, 100, MAIL_REACH_NOTHING);
    assert_true(b.given[A].slots == 4 && b.given[A].standing == MAIL_STANDING_ALONE);
    sched_gate_free(b.gate);
}

static void test_a_probe_gets_a_slot_of_a_busy_destination(void **state)
{
    struct bench b;
    (void)state;
    begin(&b, B);
    wants(&b, A, 0, MAIL_REACH_FAILING);
    succeeds(&b, B);
    assert_true(b.given[B].slots == 4 && b.given[A].standing == MAIL_STANDING_OUTDONE);
    wants(&b, A, 1, MAIL_REACH_PROBING);
    succeeds(&b, B);
    assert_true(b.given[B].slots == 3 && b.given[A].slots == 1);
    wants(&b, A, 0, MAIL_REACH_FAILING);
    for (unsigned s = 0; s <= 25; s++, b.now.mono.ms += 1000) {
        wants(&b, A, 1, MAIL_REACH_PROBING);
        succeeds(&b, B);
        assert_int_equal(b.given[A].slots, s == 25);
    }
    sched_gate_free(b.gate);
}

/* While the destination has no mail, no second request follows. */
static void test_a_probe_from_any_source_gets_its_slot_at_the_first_request(void **state)
{
    (void)state;
    for (enum holder prober = A; prober <= A2; prober++) {
        struct bench b;
        begin(&b, B);
        b.pool[A] = "one";
        b.pool[A2] = "other";
        wants(&b, A, 0, MAIL_REACH_FAILING);
        wants(&b, A2, 0, MAIL_REACH_FAILING);
        const struct gate_want w = {.destination = pr_slice_str(b.destination),
                                    .pool = pr_slice_str(b.pool[prober]),
                                    .wants = 1,
                                    .reach = MAIL_REACH_PROBING};
        sched_gate_request(b.gate, b.now, prober, boot_of(prober), 3, ++b.t_seq, false, &w, 1);
        assert_int_equal(b.given[prober].slots, 1);
        sched_gate_free(b.gate);
    }
}

static void test_a_success_from_before_the_destination_died_accuses_nobody(void **state)
{
    struct bench b;
    (void)state;
    begin(&b, B);
    wants(&b, A, 0, MAIL_REACH_FAILING);
    succeeds(&b, B);
    b.now.mono.ms += 2000;
    wants(&b, A, 0, MAIL_REACH_FAILING);
    assert_int_equal(b.given[A].standing, MAIL_STANDING_ONE_OF_MANY);
    succeeds(&b, B);
    assert_int_equal(b.given[A].standing, MAIL_STANDING_OUTDONE);
    wants(&b, B, 0, MAIL_REACH_FAILING);
    assert_int_equal(b.given[A].standing, MAIL_STANDING_ONE_OF_MANY);
    sched_gate_free(b.gate);
}

static void test_a_success_from_another_source_counts(void **state)
{
    struct bench b;
    (void)state;
    begin(&b, B);
    b.pool[A] = "of-a";
    b.pool[B] = "of-b";
    wants(&b, A, 100, MAIL_REACH_FAILING);
    assert_int_equal(b.given[A].standing, MAIL_STANDING_ALONE);
    succeeds(&b, B);
    assert_int_equal(b.given[A].standing, MAIL_STANDING_OUTDONE);
    sched_gate_free(b.gate);
}

static void test_a_connected_rival_goes_first_before_it_has_delivered(void **state)
{
    struct bench b;
    (void)state;
    begin(&b, B);
    b.pool[A] = "of-a";
    b.pool[B] = "of-b";
    report(&b, B, (struct gate_want){.wants = 1, .open = 1, .accepted = 1});
    wants(&b, A, 100, MAIL_REACH_FAILING);
    assert_int_equal(b.given[A].standing, MAIL_STANDING_OUTDONE);
    wants(&b, B, 1, MAIL_REACH_FAILING);
    assert_int_equal(b.given[A].standing, MAIL_STANDING_ALONE);
    sched_gate_free(b.gate);
}

static void test_a_suspension_ends_when_the_fault_turns_out_to_be_ours(void **state)
{
    struct bench b;
    (void)state;
    begin(&b, A);
    report(&b, A, (struct gate_want){.wants = 100, .site_failures = 30});
    assert_int_equal(b.given[A].slots, 0);
    wants(&b, A, 100, MAIL_REACH_NOTHING);
    assert_int_equal(b.given[A].slots, 1);
    sched_gate_free(b.gate);
}

static void delivers_on(struct bench *b, enum holder h, uint32_t connections)
{
    const struct gate_want w = {.wants = 100, .open = connections, .ok = 20, .accepted = connections};
    report(b, h, w);
}

/* A's port is closed, and it has no slot to find that out until the window is probed. */
static void test_a_limit_ends_when_others_exceed_it_beside_a_failing_deliverer(void **state)
{
    struct bench b;
    (void)state;
    begin(&b, B);
    wants(&b, A, 100, MAIL_REACH_FINE);
    b.now.mono.ms += 4000;
    delivers_on(&b, A, 4);
    report(&b, A, (struct gate_want){.wants = 100, .open = 2, .accepted = 2, .pushback.refused = 1});
    wants(&b, A, 0, MAIL_REACH_FINE);
    wants(&b, B, 100, MAIL_REACH_FINE);
    assert_int_equal(b.given[B].slots, 2);
    b.now.mono.ms += 3000;
    delivers_on(&b, B, 2);
    wants(&b, A, 0, MAIL_REACH_FAILING);
    delivers_on(&b, B, 2);
    assert_int_equal(b.given[B].slots, 3);
    delivers_on(&b, B, 3);
    delivers_on(&b, B, 3);
    assert_int_equal(b.given[B].slots, 4);
    sched_gate_free(b.gate);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_next_deliverer_tries_until_none_is_left),
        cmocka_unit_test(test_a_failing_deliverer_gets_no_spare_slots),
        cmocka_unit_test(test_a_refusal_without_a_reply_is_soon_tried_again),
        cmocka_unit_test(test_a_slow_deliverer_that_asks_late_probes_at_once),
        cmocka_unit_test(test_a_lone_deliverer_keeps_its_slots),
        cmocka_unit_test(test_a_probe_gets_a_slot_of_a_busy_destination),
        cmocka_unit_test(test_a_probe_from_any_source_gets_its_slot_at_the_first_request),
        cmocka_unit_test(test_a_success_from_before_the_destination_died_accuses_nobody),
        cmocka_unit_test(test_a_success_from_another_source_counts),
        cmocka_unit_test(test_a_connected_rival_goes_first_before_it_has_delivered),
        cmocka_unit_test(test_a_suspension_ends_when_the_fault_turns_out_to_be_ours),
        cmocka_unit_test(test_a_limit_ends_when_others_exceed_it_beside_a_failing_deliverer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
