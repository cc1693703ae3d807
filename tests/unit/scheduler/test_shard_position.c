/* Where a consumer stands in one shard, from that shard's row and the orders in shard 0. One store plays both. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/events/batch.h"
#include "scheduler/events/shard_position.h"
#include "scheduler/storage/queue/event_read.h"
#include "tests/unit/queue/fsm_fixture.h"

enum { SHARD = 2, AHEAD_MS = 5000, STEP_MS = 1000, EVENTS = 5 };

/* Event n has the stored time NOW0 + n * STEP_MS. */
static int set_up(void **state)
{
    struct world *w = *state = world_new(false);
    world_do(w, &(struct cmd){.type = CMD_EVENTS, .events = {.op = CMD_EVENTS_ON}});
    for (unsigned i = 0; i < EVENTS; i++) {
        struct mail m;
        w->now += STEP_MS;
        mail_init(&m, w, 1, 1);
        world_do(w, &m.cmd);
    }
    return 0;
}

static int tear_down(void **state)
{
    world_free(*state);
    return 0;
}

static void drop_before(struct world *w, uint64_t number)
{
    struct event_mark first;
    assert_int_equal(pr_events_mark(pr_fsm_stage(w->fsm), EVENT_BY_NUMBER, number, &first), 0);
    world_do(w, &(struct cmd){.type = CMD_EVENTS, .events = {CMD_EVENTS_DROP, first.number, first.offset}});
}

static void give(struct world *w, uint64_t serial, uint32_t n_shards, uint64_t next)
{
    struct pr_arena arena = {0};
    const struct consumer_order order = {serial, sched_position_all(n_shards, next)};
    const struct cmd c = sched_order_command("shop", &order, &arena);
    world_do(w, &c);
    pr_arena_fini(&arena);
}

static void store(struct world *w, struct shard_position p)
{
    struct pr_arena arena = {0};
    const struct cmd c = sched_shard_position_command("shop", &p, &arena);
    world_do(w, &c);
    pr_arena_fini(&arena);
}

static struct shard_position position(struct world *w)
{
    struct consumer_order order;
    struct shard_position p;
    struct stage *s = pr_fsm_stage(w->fsm);
    assert_int_equal(sched_order_read(s, "shop", &order), 0);
    int rc = sched_shard_position_read((struct shard_log){SHARD, s, AHEAD_MS}, "shop", &order, &p);
    assert_true(rc == 0 || rc == PR_ENOTFOUND);
    return rc == 0 ? p : (struct shard_position){0};
}

static void test_it_begins_where_the_start_says(void **state)
{
    struct world *w = *state;
    assert_int_equal(position(w).next, 0);
    drop_before(w, 3);
    give(w, ORDER_START, SHARD + 1, 2); /* so the gap is noticed */
    assert_int_equal(position(w).next, 2);
    assert_false(position(w).stored);
    give(w, ORDER_START, SHARD + 1, POSITION_OLDEST);
    assert_int_equal(position(w).next, 3);
    give(w, ORDER_START, SHARD + 1, POSITION_SINCE + NOW0 + AHEAD_MS + UINT64_C(4) * STEP_MS);
    assert_int_equal(position(w).next, 4);
    give(w, ORDER_START, SHARD + 1, 100);
    assert_int_equal(position(w).next, EVENTS + 1);
}

static void test_a_new_shard_is_read_from_its_first_event(void **state)
{
    give(*state, ORDER_START, SHARD, POSITION_SINCE + 2 * NOW0);
    assert_int_equal(position(*state).next, 1);
}

static void test_each_order_is_followed_once(void **state)
{
    struct world *w = *state;
    give(w, ORDER_START, SHARD + 1, 1);
    store(w, (struct shard_position){.next = 5, .serial = ORDER_START, .missed = 7});
    assert_true(position(w).next == 5 && position(w).stored);
    drop_before(w, 2);
    give(w, NOW0, SHARD + 1, 1);
    give(w, ORDER_START, SHARD + 1, 4); /* from a node that lags */
    struct shard_position p = position(w);
    assert_true(p.next == 2 && p.missed == 7 && !p.stored);
    p.next = 3;
    store(w, p);
    assert_int_equal(position(w).next, 3);
    give(w, NOW0 - 1, SHARD + 1, 6); /* what an outdated replica of shard 0 shows */
    assert_int_equal(position(w).next, 3);
}

static void test_a_batch_goes_with_a_shard_that_it_has_read(void **state)
{
    const struct event_position was = {3, {4, 0, 9}}, gained = {4, {4, 7, 0, 1}}, lost = {4, {0, 7, 0, 1}};
    struct event_batch b = {.end = {3, {6, 0, 9}}, .out.n = 2};
    (void)state;
    sched_batch_follow(&b, &was, &gained);
    assert_true(b.out.n == 2 && b.end.n == 4);
    assert_memory_equal(b.end.next, ((uint64_t[]){6, 7, 0, 1}), 4 * sizeof(uint64_t));
    sched_batch_follow(&b, &gained, &lost);
    assert_int_equal(b.out.n, 0);
}

static void test_positions_of_other_lengths(void **state)
{
    struct event_position p;
    (void)state;
    assert_int_equal(sched_position_parse(PR_SLICE_LIT("5.6"), 2, 3, &p), 0);
    assert_true(p.n == 2 && p.next[1] == 6 && p.next[2] == POSITION_OLDEST);
    assert_int_equal(sched_position_parse(PR_SLICE_LIT("5.6.7"), 2, 3, &p), 0);
    static const char *const bad[] = {"", "5", "5.6.", "5..7", "5.6.7.8"};
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++)
        assert_int_equal(sched_position_parse(pr_slice_str(bad[i]), 2, 3, &p), PR_EPARSE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_it_begins_where_the_start_says, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_new_shard_is_read_from_its_first_event, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_each_order_is_followed_once, set_up, tear_down),
        cmocka_unit_test(test_a_batch_goes_with_a_shard_that_it_has_read),
        cmocka_unit_test(test_positions_of_other_lengths),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
