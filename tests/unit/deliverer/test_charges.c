/* Which failures without a rule count against a destination. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "deliverer/core/charges.h"

#include <cmocka.h>

/* Ten messages fail that have only this trait in common; BLAME_PLACE: none. */
static bool charges_destination(enum blame_trait common)
{
    struct dlv_charges *c = dlv_charges_new();
    bool charged = false;
    for (uint64_t i = 1; i <= 10; i++) {
        struct blame_mail m;
        for (size_t t = 0; t < BLAME_PLACE; t++)
            m.is[t] = 100 * (t + 1) + (t == (size_t)common ? 0 : i);
        charged |= dlv_charges_failed(c, 1, &m, (pr_mono){1000 + i}) == BLAME_PLACE;
    }
    dlv_charges_free(c);
    return charged;
}

static void test_only_unrelated_failures_charge_the_destination(void **state)
{
    (void)state;
    assert_false(charges_destination(BLAME_SENDER));
    assert_false(charges_destination(BLAME_DOMAIN));
    assert_true(charges_destination(BLAME_PLACE));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_unrelated_failures_charge_the_destination)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
