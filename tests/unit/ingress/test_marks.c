/* Who may name which mark. tests/scenario/ingress/marks*.scn show what follows from it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "ingress/core/marks.h"

enum { T = 1 << MAIL_MARK_TENANT, C = 1 << MAIL_MARK_CLASS, N = 1 << MAIL_MARK_CAMPAIGN, P = 1 << MAIL_MARK_POOL };

static struct principal party(const char *tenant, int may)
{
    struct principal p = {.rules = may >= 0, .may = may >= 0 ? (unsigned)may : 0};
    p.marks.of[MAIL_MARK_TENANT] = pr_slice_str(tenant);
    return p;
}

static void test_may(void **state)
{
    static const struct {
        int listener, login; /* may_set; -1: not set, -2: there is no login */
        const char *tenant;
        unsigned may;
    } rows[] = {
        {-1, -2, NULL, T | C | N | P},
        {P, -2, NULL, P},
        {0, -2, NULL, 0},
        {-1, -1, NULL, T | C | N},
        {-1, -1, "default", T | C | N},
        {-1, -1, "acme", C | N},
        {T | P, -1, "acme", P},
        {T | P, -1, NULL, T | P},
        {0, T, "acme", T},
        {T | C | N | P, 0, NULL, 0},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct principal listener = party(NULL, rows[i].listener), login = party(rows[i].tenant, rows[i].login);
        assert_int_equal(ing_marks_may(&listener, rows[i].login == -2 ? NULL : &login), rows[i].may);
        if (rows[i].listener == -1)
            assert_int_equal(ing_marks_may(NULL, rows[i].login == -2 ? NULL : &login), rows[i].may);
    }
}

/* Without a configuration of pools none is known but that of mail without one. */
static void test_faults(void **state)
{
    (void)state;
    assert_null(ing_mark_fault(MAIL_MARK_POOL, PR_SLICE_LIT("default"), NULL));
    assert_non_null(ing_mark_fault(MAIL_MARK_POOL, PR_SLICE_LIT("news"), NULL));
    assert_null(ing_mark_fault(MAIL_MARK_CLASS, PR_SLICE_LIT("BULK"), NULL));
    assert_non_null(ing_mark_fault(MAIL_MARK_CLASS, PR_SLICE_LIT("bulky"), NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_may), cmocka_unit_test(test_faults)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
