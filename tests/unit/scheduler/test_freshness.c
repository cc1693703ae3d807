/* When leaders may rely on their node's replica of shard 0. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/state/freshness.h"

static enum freshness_state led(struct freshness *s, uint64_t ms, uint64_t commit, uint64_t group_commit)
{
    const struct freshness_facts f = {.led = true, .in_term = true, .commit = commit, .group_commit = group_commit};
    return sched_freshness_update(s, &f, (pr_mono){ms});
}

static enum freshness_state unled(struct freshness *s, uint64_t ms)
{
    return sched_freshness_update(s, &(struct freshness_facts){.commit = 7, .group_commit = 7}, (pr_mono){ms});
}

static void test_a_restarted_replica_catches_up_first(void **state)
{
    struct freshness s = {0};
    const struct freshness_facts new_leader = {.led = true, .commit = 7, .group_commit = 7};
    (void)state;
    assert_int_equal(unled(&s, 10), FRESHNESS_BEHIND);
    assert_int_equal(sched_freshness_update(&s, &new_leader, (pr_mono){20}), FRESHNESS_BEHIND);
    assert_int_equal(led(&s, 30, 8, 500), FRESHNESS_BEHIND);
    assert_int_equal(led(&s, 40, 499, 510), FRESHNESS_BEHIND);
    assert_int_equal(led(&s, 50, 500, 520), FRESHNESS_CURRENT);
}

static void test_busy_is_current_and_stalled_is_not(void **state)
{
    struct freshness s = {0};
    uint64_t ms = 100;
    (void)state;
    (void)led(&s, 0, 0, 100);
    for (; ms < 60000; ms += 100)
        assert_int_equal(led(&s, ms, ms, ms + 100), FRESHNESS_CURRENT);
    assert_int_equal(led(&s, ms + 1000, ms - 1, ms + 1000), FRESHNESS_CURRENT);
    assert_int_equal(led(&s, ms + FRESHNESS_MS, ms - 1, ms + 5000), FRESHNESS_BEHIND);
    assert_int_equal(led(&s, ms + FRESHNESS_MS + 1, ms, ms + 5000), FRESHNESS_BEHIND);
}

static void test_without_a_majority_the_last_state_counts(void **state)
{
    struct freshness s = {0};
    (void)state;
    assert_int_equal(led(&s, 0, 7, 7), FRESHNESS_CURRENT);
    assert_int_equal(unled(&s, FRESHNESS_MS - 1), FRESHNESS_CURRENT);
    assert_int_equal(unled(&s, FRESHNESS_MS), FRESHNESS_UNLED);
    assert_int_equal(led(&s, 60000, 7, 90), FRESHNESS_BEHIND);
    assert_int_equal(led(&s, 60001, 90, 90), FRESHNESS_CURRENT);
    s = (struct freshness){0};
    assert_int_equal(unled(&s, 90000), FRESHNESS_BEHIND);
    assert_int_equal(unled(&s, 90000 + FRESHNESS_MS), FRESHNESS_UNLED);
    assert_int_equal(sched_freshness_update(&s, &(struct freshness_facts){.empty = true}, (pr_mono){99999}),
                     FRESHNESS_EMPTY);
}

static void test_a_confirmed_entry_holds_without_a_majority(void **state)
{
    const uint64_t long_ms = 3600000;
    (void)state;
    assert_true(sched_freshness_suffices(FRESHNESS_UNLED, false, 0));
    assert_false(sched_freshness_suffices(FRESHNESS_UNLED, true, long_ms));
    assert_true(sched_freshness_suffices(FRESHNESS_CURRENT, false, 0));
    assert_false(sched_freshness_suffices(FRESHNESS_CURRENT, true, FRESHNESS_MS));
    assert_true(sched_freshness_suffices(FRESHNESS_CURRENT, true, long_ms));
    assert_false(sched_freshness_suffices(FRESHNESS_BEHIND, false, long_ms));
    assert_false(sched_freshness_suffices(FRESHNESS_EMPTY, false, long_ms));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_restarted_replica_catches_up_first),
        cmocka_unit_test(test_busy_is_current_and_stalled_is_not),
        cmocka_unit_test(test_without_a_majority_the_last_state_counts),
        cmocka_unit_test(test_a_confirmed_entry_holds_without_a_majority),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
