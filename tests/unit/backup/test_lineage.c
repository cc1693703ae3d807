#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/backup/lineage.h"

enum { PRODUCTION = 1, STAGING, RESTORED, SECOND };

static void only_a_copy_of_the_queue_replaces_a_cluster(void **state)
{
    (void)state;
    for (int recorded = 0; recorded < 2; recorded++) {
        struct lineage l = {0};
        if (recorded)
            pr_lineage_add(&l, PRODUCTION, 0);
        pr_lineage_add(&l, STAGING, 0);
        assert_false(pr_lineage_is_replaced(&l, PRODUCTION));
        pr_lineage_add(&l, RESTORED, PRODUCTION);
        assert_true(pr_lineage_is_replaced(&l, PRODUCTION));
        assert_false(pr_lineage_is_replaced(&l, STAGING));
        pr_lineage_add(&l, STAGING, 0);
        assert_true(pr_lineage_is_replaced(&l, PRODUCTION));
        assert_false(pr_lineage_is_replaced(&l, RESTORED));
        pr_lineage_add(&l, SECOND, PRODUCTION);
        assert_true(pr_lineage_is_replaced(&l, RESTORED));
        pr_lineage_add(&l, RESTORED, 0);
        assert_true(pr_lineage_is_replaced(&l, SECOND));
    }
}

static void a_takeover_by_an_earlier_release_still_counts(void **state)
{
    struct lineage l = {0};
    (void)state;
    assert_true(pr_lineage_is_replaced(&l, PRODUCTION));
    pr_lineage_add(&l, RESTORED, RESTORED);
    assert_true(pr_lineage_is_replaced(&l, PRODUCTION));
}

static void the_oldest_owner_is_forgotten(void **state)
{
    struct lineage l = {0};
    (void)state;
    for (uint64_t id = 1; id <= LINEAGE_MAX + 1; id++)
        pr_lineage_add(&l, id, id - 1);
    assert_false(pr_lineage_has(&l, 1));
    assert_true(pr_lineage_is_replaced(&l, 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_copy_of_the_queue_replaces_a_cluster),
        cmocka_unit_test(a_takeover_by_an_earlier_release_still_counts),
        cmocka_unit_test(the_oldest_owner_is_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
