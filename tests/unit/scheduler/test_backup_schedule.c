#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/backup/manifest.h"
#include "scheduler/backup/schedule.h"

enum { NOW = 1797520140, HOUR = 3600 };

static void backups_fall_due_and_overdue(void **state)
{
    (void)state;
    assert_true(sched_backup_is_due(0, HOUR, NOW));
    assert_false(sched_backup_is_due(NOW - HOUR + 1, HOUR, NOW));
    assert_true(sched_backup_is_due(NOW - HOUR, HOUR, NOW));
    assert_false(sched_backup_is_due(NOW + 5, HOUR, NOW));
    assert_true(sched_backup_is_due(NOW + HOUR, HOUR, NOW));
    assert_false(sched_backup_is_overdue(NOW - 2 * HOUR, HOUR, NOW));
    assert_true(sched_backup_is_overdue(NOW - 2 * HOUR - 1, HOUR, NOW));
    assert_false(sched_backup_is_overdue(NOW - 500, 60, NOW));
    assert_int_equal(sched_backup_retry_ms(1), 30000);
    assert_int_equal(sched_backup_retry_ms(1000), 16 * 60000);
}

static void only_exact_times_are_names(void **state)
{
    static const char *const bad[] = {"", "20261217T031700", "20261217T031700Z/", "20260231T031700Z",
                                      "2026121T031700Z"};
    char name[BACKUP_STAMP_LEN + 1];
    (void)state;
    pr_backup_stamp(NOW, name);
    assert_int_equal(pr_backup_stamp_time(pr_slice_str(name)), NOW);
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++)
        assert_int_equal(pr_backup_stamp_time(pr_slice_str(bad[i])), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(backups_fall_due_and_overdue),
                                       cmocka_unit_test(only_exact_times_are_names)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
