/* Which part is much slower than its peers, and for how long it is distrusted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "common/base/slow/delay.h"

#include <cmocka.h>

enum { STEP_MS = 100, FLOOR_MS = 150, PARTS_MAX = 3 };

/* Returns one bit for each part that fails in ten minutes, in which the delays occur in every nth sample. */
static unsigned failing(const uint32_t *delays_ms, unsigned n, unsigned nth)
{
    struct pr_delay d[PARTS_MAX] = {0};
    struct pr_probation p[PARTS_MAX] = {0};
    uint32_t peaks[PARTS_MAX];
    unsigned failed = 0;
    for (uint64_t step = 1; step < 6000; step++) {
        for (unsigned i = 0; i < n; i++) {
            pr_delay_sample(&d[i], (step + i) % nth == 0 ? delays_ms[i] : 0, STEP_MS);
            peaks[i] = d[i].peak_ms;
        }
        for (unsigned i = 0; i < n; i++)
            if (pr_delay_judge(&d[i], FLOOR_MS, pr_delay_median(peaks, n), &p[i], (pr_mono){step * STEP_MS}))
                failed |= 1U << i;
    }
    return failed;
}

static void only_an_outlier_fails(void **state)
{
    (void)state;
    assert_int_equal(failing((uint32_t[]){1, 300, 5}, 3, 1), 2);
    assert_int_equal(failing((uint32_t[]){300, 5}, 2, 10), 1);
    assert_int_equal(failing((uint32_t[]){2000, 2000, 60000}, 3, 1), 4);
    assert_int_equal(failing((uint32_t[]){1, 100, 1}, 3, 1), 0);
    assert_int_equal(failing((uint32_t[]){1, 300, 1}, 3, 30), 0);
    assert_int_equal(failing((uint32_t[]){900, 2000, 600}, 3, 10), 0);
    assert_int_equal(failing((uint32_t[]){60000, 60000, 60000}, 3, 1), 0);
    assert_int_equal(failing((uint32_t[]){60000}, 1, 1), 0);
}

static void probation_doubles_with_each_relapse(void **state)
{
    struct pr_probation p = {0};
    pr_mono now = {1};
    (void)state;
    for (unsigned i = 0; i < 10; i++) {
        assert_false(pr_probation_lasts(&p, now));
        pr_probation_fail(&p, 1000, now);
        now.ms += 500;
        pr_probation_fail(&p, 1000, now);
        assert_int_equal(p.until.ms - now.ms, i < 6 ? 1000U << i : 64000);
        now = p.until;
    }
    now.ms += 3600000;
    pr_probation_fail(&p, 1000, now);
    assert_int_equal(p.until.ms - now.ms, 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_an_outlier_fails),
                                       cmocka_unit_test(probation_doubles_with_each_relapse)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
