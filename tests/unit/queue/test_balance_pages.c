/* The balances of a retired shard, in its heir. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "scheduler/storage/queue/balance_pages.h"
#include "tests/unit/queue/fsm_fixture.h"

enum { TENANTS = 2 * BALANCE_PAGE_TENANTS + 1, RCPTS = 3 };

static void turn(struct world *w, enum cmd_events_op op)
{
    world_do(w, &(struct cmd){.type = CMD_EVENTS, .events = {.op = op}});
}

static void hand_over(struct world *from, uint32_t shard, struct world *heir)
{
    int rc = 0;
    for (uint32_t number = 0; rc == 0; number++) {
        struct pr_arena arena = {0};
        struct pr_row row;
        const struct balance_page page = {shard, number, heir->now};
        rc = pr_balance_page_make(pr_fsm_stage(from->fsm), &page, &arena, &row);
        const struct cmd c = pr_row_command(&row, &arena);
        if (rc == 0)
            world_do(heir, &c);
        pr_arena_fini(&arena);
    }
    assert_int_equal(rc, PR_ENOTFOUND);
}

static void add(void *data, struct pr_slice tenant, const struct event_balance *b)
{
    assert_true(pr_slice_starts(tenant, PR_SLICE_LIT("t")));
    *(uint64_t *)data += b->accepted;
}

static uint64_t accepted(struct world *heir, uint32_t shard)
{
    uint64_t n = 0;
    assert_int_equal(pr_balance_pages_read(pr_fsm_stage(heir->fsm), shard, add, &n), 0);
    return n;
}

static void test_each_recipient_counts_once(void **state)
{
    struct world *heir = *state, *from = world_new(false);
    turn(heir, CMD_EVENTS_ON);
    turn(from, CMD_EVENTS_ON);
    for (unsigned i = 0; i < TENANTS; i++) {
        struct mail m;
        char tenant[16];
        (void)snprintf(tenant, sizeof tenant, "t%u", i);
        mail_init(&m, from, 1, RCPTS);
        m.cmd.enqueue.tenant = pr_slice_str(tenant);
        world_do(from, &m.cmd);
    }
    hand_over(from, 41, heir);
    hand_over(from, 41, heir);
    assert_int_equal(accepted(heir, 41), TENANTS * RCPTS);
    assert_int_equal(accepted(heir, 4), 0);
    heir->now += 1000;
    turn(heir, CMD_EVENTS_OFF);
    turn(heir, CMD_EVENTS_ON);
    assert_int_equal(accepted(heir, 41), 0);
    world_free(from);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_each_recipient_counts_once, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
