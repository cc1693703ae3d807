/* Monthly totals on a state machine in memory, and the quota that is granted from them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

#include "scheduler/gate/monthly.h"
#include "scheduler/stats/usage.h"
#include "scheduler/storage/queue/usage_rows.h"
#include "tests/unit/queue/fsm_fixture.h"

enum { JANUARY = 2027 * 12, TENANTS = 1000 };
static const struct pr_config utc;

static void test_months(void **state)
{
    char zone[] = "<-04>4<-03>,M10.1.0/0,M3.4.0/0"; /* 1 October 2023 had no midnight in Paraguay */
    const struct pr_config c = {.statistics.time_zone = zone};
    (void)state;
    assert_int_equal(setenv("TZ", zone, 1), 0);
    tzset();
    struct month m = sched_month(&c, 2023 * 12 + 9);
    assert_int_equal(m.from_ms, 1696132800000);
    assert_int_equal(m.to_ms, 1698807600000);
    assert_int_equal(sched_month_at(&c, m.to_ms - 1, &m), 2023 * 12 + 9);
    assert_int_equal(sched_month_at(&c, m.to_ms, &m), 2023 * 12 + 10);
    assert_int_equal(sched_month(&utc, 2023 * 12 + 9).from_ms, 1696118400000);
}

/* One recipient of each tenant. The command is applied twice, as after a change of leader. */
static void count(struct world *w, uint64_t from, uint32_t month, uint64_t missed)
{
    const struct shard_log log = {.stage = pr_fsm_stage(w->fsm)};
    struct cmd c = {.type = CMD_STATS, .stats = {.from = from, .to = from + 2, .missed = missed}};
    const pr_wall now = {sched_month(&utc, month).from_ms};
    struct usage_count u;
    sched_usage_init(&u, &utc);
    for (unsigned i = 0; i < TENANTS; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "t%u", i);
        const struct mail_envelope envelope = {.tenant = pr_slice_str(name)};
        assert_true(sched_usage_take(
            &u, &log, &(struct event){.time_ms = now.ms, .kind = MAIL_EVENT_ACCEPTED, .envelope = &envelope}));
    }
    assert_int_equal(sched_usage_attach(&u, log.stage, log, now, &c.stats), 0);
    world_do(w, &c);
    world_do(w, &c);
    sched_usage_fini(&u);
}

static bool add_up(void *data, const struct usage_row *row)
{
    *(uint64_t *)data += row->totals.accepted;
    return true;
}

static void expect(struct world *w, uint32_t month, uint64_t each, bool gap)
{
    uint64_t sum = 0;
    assert_int_equal(pr_usage_each(pr_fsm_stage(w->fsm), month, PR_SLICE_LIT(""), add_up, &sum), 0);
    assert_int_equal(sum, each * TENANTS);
    assert_int_equal(pr_usage_has_gap(pr_fsm_stage(w->fsm), month), gap);
}

static void test_totals(void **state)
{
    struct world *w = *state;
    count(w, 0, JANUARY, 0);
    count(w, 2, JANUARY, 0);
    count(w, 4, JANUARY + 1, 0);
    count(w, 6, JANUARY + 2, 1);
    count(w, 8, JANUARY + 3, 0);
    expect(w, JANUARY, 2, false);
    expect(w, JANUARY + 1, 1, true);
    expect(w, JANUARY + 2, 1, true);
    expect(w, JANUARY + 3, 1, false);
    count(w, 10, JANUARY + USAGE_MONTHS_KEPT + 1, 0);
    count(w, 12, JANUARY + USAGE_MONTHS_KEPT + 2, 0);
    expect(w, JANUARY, 0, false);
    expect(w, JANUARY + 1, 1, true);
}

static void test_month_of_an_upgrade(void **state)
{
    struct world *w = *state;
    world_do(w, &(struct cmd){.type = CMD_STATS, .stats = {CMD_STATS_EVENTS, .to = 5}});
    count(w, 5, JANUARY, 0);
    count(w, 7, JANUARY + 1, 0);
    expect(w, JANUARY - 1, 0, true);
    expect(w, JANUARY, 1, true);
    expect(w, JANUARY + 1, 1, false);
}

static uint64_t take(struct monthly_account *a, uint64_t period, uint64_t n)
{
    const struct tally_item item = {.limit.burst = 100, .first = n, .all = n};
    return sched_monthly_take(a, (pr_mono){period * MONTHLY_SETTLE_MS}, &item).granted;
}

static void test_quota(void **state)
{
    struct monthly_account a = {.stored = 10};
    (void)state;
    assert_int_equal(take(&a, 1, 91), 0);
    assert_int_equal(take(&a, 1, 50), 50);
    a.stored += 45; /* five were not accepted */
    assert_int_equal(take(&a, 1, 40), 40);
    a.stored += 40;
    assert_int_equal(take(&a, 2, 1), 0);
    assert_int_equal(take(&a, 3, 6), 0);
    assert_int_equal(take(&a, 3, 5), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_months),
        cmocka_unit_test_setup_teardown(test_totals, setup_spilling, teardown),
        cmocka_unit_test_setup_teardown(test_month_of_an_upgrade, setup, teardown),
        cmocka_unit_test(test_quota),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
