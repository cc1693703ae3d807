#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/journal/timeline.h"

static void test_a_head_is_part_of_the_history_or_not(void **state)
{
    static const uint64_t ids[] = {51, 61, 71}, starts[] = {10, 20, 30};
    static const struct {
        uint64_t epoch, run, run_number, clone, end;
        enum standing standing;
    } heads[] = {
        {0, 0, 0, 0, 99, STANDING_GOOD},      /* of 0.4.0, or missing */
        {2, 71, 7, 0, 40, STANDING_GOOD},     /* its own */
        {2, 71, 7, 0, 41, STANDING_BEHIND},   /* a snapshot with memory */
        {2, 61, 6, 0, 30, STANDING_GOOD},     /* after a restart */
        {2, 61, 6, 0, 31, STANDING_BEHIND},   /* reverted, although it has gone further since */
        {2, 81, 8, 0, 30, STANDING_BEHIND},   /* reverted to before two restarts */
        {2, 73, 7, 0, 30, STANDING_DOUBLED},  /* both copies have started */
        {2, 61, 6, 71, 30, STANDING_DOUBLED}, /* the original still runs */
        {2, 61, 6, 73, 30, STANDING_GOOD},    /* this is the original */
        {2, 41, 4, 0, 5, STANDING_GOOD},      /* after a long outage */
        {1, 81, 8, 0, 99, STANDING_GOOD},     /* this one has claimed it */
        {3, 71, 7, 0, 40, STANDING_BEHIND},   /* the other has */
    };
    const struct timeline t = {.self = {.epoch = 2}, .runs = {7, 1, {3, ids}, {3, starts}}, .journal = {.next = 40}};
    struct pr_buf stored = {0};
    (void)state;
    for (size_t i = 0; i < sizeof heads / sizeof *heads; i++) {
        struct segment head = {.writer = {heads[i].epoch, heads[i].run, heads[i].run_number, .clone = heads[i].clone},
                               .first = heads[i].end};
        sched_segment_encode(&head, &stored);
        assert_int_equal(sched_segment_decode(pr_buf_slice(&stored), &head), 0);
        assert_int_equal(sched_timeline_judge(&t, &head), heads[i].standing);
    }
    pr_buf_fini(&stored);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_head_is_part_of_the_history_or_not)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
