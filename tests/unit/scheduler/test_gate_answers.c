/* What an answer of the gate holds: with thousands of destinations it must not grow with all that a lane has. */
#include "scheduler/gate/gate_internal.h"
#include "tests/support/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

enum { DESTS = 50, EPOCH = 3, GATE_BOOT = 1 };
struct fixture {
    struct gate *gate;
    struct pr_now now;
    uint64_t t_seq;
    size_t given; /* since the last request */
    uint64_t seq[DESTS];
};

static void on_limit(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret)
{
    (void)data;
    (void)destination;
    (void)pool;
    *ret = (struct gate_limit){.connections = 20, .messages_per_connection = 100, .recipients_per_message = 100, .rate_per_ms = 1000};
}

static void on_grant(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n)
{
    struct fixture *f = data;
    (void)holder;
    (void)t_seq;
    f->given += n;
    for (size_t i = 0; i < n; i++)
        f->seq[items[i].destination.ptr[0] - 'A'] = items[i].seq;
}

static void ask(struct fixture *f, size_t first, size_t end, bool acknowledge)
{
    char names[DESTS];
    struct gate_want w[DESTS];
    for (size_t i = first; i < end; i++) {
        names[i] = (char)('A' + i);
        w[i - first] = (struct gate_want){.destination = pr_slice(&names[i], 1), .wants = 1, .acked_seq = acknowledge ? f->seq[i] : 0};
    }
    f->given = 0;
    sched_gate_request(f->gate, f->now, 1, GATE_BOOT, EPOCH, ++f->t_seq, false, w, end - first);
    sched_gate_check_invariants(f->gate);
}

static void test_only_what_is_new_and_what_may_be_lost(void **state)
{
    static const struct gate_actions actions = {.limit = on_limit, .grant = on_grant};
    struct fixture f = {.now = {{1000}, {1700000000000}}};
    struct gate_config c;
    (void)state;
    sched_gate_config_default(&c);
    c.first_window = UINT32_MAX;
    f.gate = sched_gate_new(&c, &actions, &f, f.now, EPOCH, NULL, 0, true);
    ask(&f, 0, DESTS - 1, false);
    assert_int_equal(f.given, DESTS - 1);
    f.now.mono.ms += 5;
    ask(&f, DESTS - 1, DESTS, false);
    assert_int_equal(f.given, 1);
    f.now.mono.ms += GATE_REPEAT_MS;
    ask(&f, 0, 0, false);
    assert_int_equal(f.given, DESTS); /* no word of them: they may be lost */
    ask(&f, 0, DESTS, true);
    f.now.mono.ms += GATE_REPEAT_MS;
    ask(&f, 0, 0, false);
    assert_int_equal(f.given, 0);
    sched_gate_free(f.gate);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_what_is_new_and_what_may_be_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
