/* When the next hop is asked again whether an address exists. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "ingress/cluster/callout.h"

static void test_ages(void **state)
{
    static const struct ing_callout_ages ages = {.positive_ms = 1000, .negative_ms = 100};
    static const struct {
        enum mail_callout says;
        uint64_t age_ms, waited_ms;
        enum ing_callout_then then;
    } rows[] = {
        {MAIL_CALLOUT_YES, 999, 0, ING_CALLOUT_USE},     {MAIL_CALLOUT_YES, 1000, 0, ING_CALLOUT_RENEW},
        {MAIL_CALLOUT_NO, 99, 0, ING_CALLOUT_USE},       {MAIL_CALLOUT_NO, 100, 0, ING_CALLOUT_ASK},
        {MAIL_CALLOUT_NO, 150, 149, ING_CALLOUT_ASK}, /* from before the question */
        {MAIL_CALLOUT_NO, 150, 151, ING_CALLOUT_USE},    {MAIL_CALLOUT_LATER, 50000, 0, ING_CALLOUT_USE},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_int_equal(ing_callout_judge(rows[i].says, rows[i].age_ms, &ages, rows[i].waited_ms), rows[i].then);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ages)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
