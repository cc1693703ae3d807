/* Signatures of an earlier attempt are used only if they are whole, fresh, and cover the same. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "deliverer/shell/message/kept_signatures.h"

enum { COVERED = 77, MADE_S = 1800000000 };
#define FIELDS "DKIM-Signature: v=1; b=abc\r\n"

static bool is_used(struct pr_slice kept, uint64_t covered, uint64_t now_s, uint64_t expire_s)
{
    struct pr_slice fields = dlv_kept_fields(kept, covered, now_s, expire_s);
    assert_true(fields.len == 0 || pr_slice_eq_str(fields, FIELDS));
    return fields.len > 0;
}

static void only_while_fresh(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    dlv_kept_make(COVERED, MADE_S, PR_SLICE_LIT(FIELDS), &b);
    struct pr_slice kept = pr_buf_slice(&b);
    assert_false(is_used(kept, COVERED, MADE_S - 1, 0));
    assert_true(is_used(kept, COVERED, MADE_S + DLV_KEPT_AGE_MAX_S, 0));
    assert_false(is_used(kept, COVERED, MADE_S + DLV_KEPT_AGE_MAX_S + 1, 0));
    assert_false(is_used(kept, COVERED, MADE_S + DLV_KEPT_AGE_MAX_S + 1, UINT32_MAX));
    assert_true(is_used(kept, COVERED, MADE_S + 1800, 3600));
    assert_false(is_used(kept, COVERED, MADE_S + 1801, 3600));
    pr_buf_fini(&b);
}

static void any_change_is_noticed(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    dlv_kept_make(COVERED, MADE_S, PR_SLICE_LIT(FIELDS), &b);
    assert_false(is_used(pr_buf_slice(&b), COVERED + 1, MADE_S + 10, 0));
    for (size_t i = 0; i < b.len; i++) {
        assert_false(is_used(pr_slice(b.ptr, i), COVERED, MADE_S + 10, 0));
        b.ptr[i] ^= 1;
        assert_false(is_used(pr_buf_slice(&b), COVERED, MADE_S + 10, 0));
        b.ptr[i] ^= 1;
    }
    assert_true(is_used(pr_buf_slice(&b), COVERED, MADE_S + 10, 0));
    pr_buf_fini(&b);
}

static void too_long_is_not_kept(void **state)
{
    (void)state;
    static const char fields[DLV_KEPT_MAX];
    struct pr_buf b = {0};
    dlv_kept_make(COVERED, MADE_S, pr_slice(fields, sizeof fields), &b);
    assert_int_equal(b.len, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_while_fresh),
        cmocka_unit_test(any_change_is_noticed),
        cmocka_unit_test(too_long_is_not_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
