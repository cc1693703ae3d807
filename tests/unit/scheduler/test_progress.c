/* When a flow has stalled, and how long its path is avoided. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/core/progress.h"

/* The second in which a flow stalls that always has so much due, and ends so many attempts a second; 0: it does not. */
static unsigned stalls_after(uint64_t due, uint64_t ended, uint64_t patience_ms)
{
    struct progress p = {0};
    for (unsigned second = 0; second < 100; second++) {
        if (sched_progress_stalls(&p, due, patience_ms, (pr_mono){5000 + 1000ULL * second}))
            return second;
        p.ended += ended;
    }
    return 0;
}

static void test_a_flow_stalls_when_its_mail_waits_too_long(void **state)
{
    (void)state;
    assert_int_equal(stalls_after(0, 0, SLOW_PATH_PATIENCE_MS), 0);
    assert_int_equal(stalls_after(1, 0, SLOW_PATH_PATIENCE_MS), 10);
    assert_int_equal(stalls_after(1, 0, 40000), 40);
    assert_int_equal(stalls_after(10, 1, SLOW_PATH_PATIENCE_MS), 0);
    assert_int_equal(stalls_after(11, 1, SLOW_PATH_PATIENCE_MS), 10);
    assert_int_equal(stalls_after(1000000, 10, SLOW_PATH_PATIENCE_MS), 0); /* it waits for its own volume */
}

static void test_patience_doubles_with_each_stall(void **state)
{
    struct slow_path p = {0};
    (void)state;
    assert_int_equal(sched_slow_path_patience_ms(NULL), 10000);
    sched_slow_path_found(&p, false, (pr_mono){1000});
    assert_int_equal(sched_slow_path_patience_ms(&p), 10000);
    sched_slow_path_found(&p, true, (pr_mono){2000});
    sched_slow_path_found(&p, true, (pr_mono){3000}); /* by another flow */
    assert_int_equal(sched_slow_path_patience_ms(&p), 20000);
    assert_false(sched_slow_path_is_over(&p, (pr_mono){2999 + SLOW_PATH_AVOIDED_MS}));
    assert_true(sched_slow_path_is_over(&p, (pr_mono){3000 + SLOW_PATH_AVOIDED_MS}));

    /* Mail that needs ten minutes must get them at last, although it tries another source in between. */
    while (sched_slow_path_patience_ms(&p) < 600000) {
        const pr_mono next = pr_mono_add(p.found, 2 * sched_slow_path_patience_ms(&p));
        assert_false(sched_slow_path_is_over(&p, next));
        sched_slow_path_found(&p, true, next);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_flow_stalls_when_its_mail_waits_too_long),
                                       cmocka_unit_test(test_patience_doubles_with_each_stall)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
