/* However many greedy tenants come, and in whatever order, a modest one is admitted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/rng.h"
#include "common/base/shares/fair.h"

enum { CAPACITY = 1000000, MODEST = 300, SEEDS = 40 };

static void test_room_is_left(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct pr_rng rng;
        struct pr_fair f;
        pr_rng_init(&rng, seed);
        pr_fair_init(&f, 0);
        uint64_t tenants = seed < 2 ? 1 : 1 + pr_rng_below(&rng, 100), burst = seed % 2 == 0 ? CAPACITY : 3;
        for (unsigned turn = 0; turn < 5000; turn++) {
            const char name = (char)(1 + pr_rng_below(&rng, tenants));
            uint64_t size = 1 + pr_rng_below(&rng, 500);
            for (uint64_t i = 0; i < burst && pr_fair_admits(&f, pr_slice(&name, 1), size, CAPACITY); i++)
                pr_fair_take(&f, pr_slice(&name, 1), size);
            assert_true(pr_fair_admits(&f, PR_SLICE_LIT("modest"), MODEST, CAPACITY));
        }
        assert_in_range(pr_fair_total(&f), CAPACITY * 3 / 4, CAPACITY * 24 / 25);
        assert_false(pr_fair_admits(&f, pr_fair_largest(&f), 500, CAPACITY));
        assert_true(pr_fair_admits(&f, (struct pr_slice){0}, CAPACITY, CAPACITY));
        while (pr_fair_total(&f) > 0)
            pr_fair_return(&f, pr_fair_largest(&f), CAPACITY);
        assert_int_equal(pr_lru_count(&f.users), 0);
        pr_fair_fini(&f);
    }
}

static void test_what_is_spent_is_forgotten(void **state)
{
    const struct pr_slice greedy = PR_SLICE_LIT("greedy");
    struct pr_fair f;
    (void)state;
    pr_fair_init(&f, 1000);
    pr_fair_take(&f, greedy, 2ULL * CAPACITY);
    pr_fair_take(&f, (struct pr_slice){0}, 1);
    pr_fair_age(&f, 1999);
    assert_false(pr_fair_admits(&f, greedy, 0, CAPACITY));
    assert_true(pr_fair_admits(&f, PR_SLICE_LIT("modest"), MODEST, CAPACITY));
    pr_fair_age(&f, 2000);
    assert_true(pr_fair_admits(&f, greedy, 0, CAPACITY));
    pr_fair_age(&f, UINT32_MAX);
    assert_int_equal(pr_lru_count(&f.users), 0);
    pr_fair_fini(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_room_is_left),
                                       cmocka_unit_test(test_what_is_spent_is_forgotten)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
