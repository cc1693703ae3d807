/* The points of a second at which periodic work runs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/base/tick/tick.h"

#include <cmocka.h>

static void a_tick_is_neither_early_nor_late(void **state)
{
    static const uint64_t periods[] = {50, PR_TICK_FAST_MS, 200, PR_TICK_SLOW_MS, 500, PR_TICK_SECOND_MS};
    (void)state;
    for (size_t i = 0; i < sizeof periods / sizeof *periods; i++)
        for (uint64_t now = 0; now < 3000; now++)
            assert_in_range(pr_tick_in(now, periods[i]), periods[i] / 10 + 1, periods[i] * 11 / 10 + 1);
    assert_int_equal(pr_tick_in(123, 3000), 3000);
}

/* Timers that start at any time, and fire a little late each time. */
static void timers_share_their_wake_ups(void **state)
{
    static const uint64_t periods[] = {PR_TICK_SECOND_MS, PR_TICK_SLOW_MS, PR_TICK_FAST_MS};
    static const unsigned wanted[] = {1, 3, 9};
    bool woken[1000] = {false};
    unsigned wake_ups = 0;
    (void)state;
    for (size_t i = 0; i < sizeof periods / sizeof *periods; i++) {
        for (uint64_t start = 0; start < 1000; start++) {
            for (uint64_t now = start; now < 20000; now += start % 7) {
                now += pr_tick_in(now, periods[i]);
                wake_ups += !woken[now % 1000];
                woken[now % 1000] = true;
            }
        }
        assert_int_equal(wake_ups, wanted[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_tick_is_neither_early_nor_late),
                                       cmocka_unit_test(timers_share_their_wake_ups)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
