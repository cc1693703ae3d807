#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/controls/controls.h"
#include "common/base/json.h"

#define OVERRIDE "\xe2\x80\xae"

static void test_forms(void **state)
{
    static const char *const rows[][4] = {
        {"", "", "", ""},
        {"x" OVERRIDE "y" OVERRIDE, "x?y?", "x?y?", "x\\u202ey\\u202e"},
        {"\n\x1b\x7f", "???", "\n\x1b\x7f", "\n\x1b\x7f"},
        {"\xc2\x9b\x9b\xe9", "??\xe9", "??\xe9", "\\u009b\\u009b\xe9"},
        {"\xd7\x90\xe2\x80\x8d\xe2\x80\xaf", NULL, NULL, NULL}, /* alef, a joiner and a narrow space stay */
    };
    struct pr_buf b = {0};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        for (enum pr_controls_form form = PR_CONTROLS_VALUE; form <= PR_CONTROLS_JSON; form++) {
            pr_buf_clear(&b);
            pr_controls_replace(pr_slice_str(rows[i][0]), form, &b);
            assert_string_equal(pr_buf_cstr(&b), rows[i][1] == NULL ? rows[i][0] : rows[i][1 + form]);
        }
    pr_buf_fini(&b);
}

static void test_stored_json_and_labels(void **state)
{
    struct pr_buf b = {0};
    (void)state;
    pr_json(&b, J_RAW(NULL, PR_SLICE_LIT("[\"" OVERRIDE "\"]")));
    pr_controls_label(PR_SLICE_LIT("\"" OVERRIDE "\n\xff"), &b);
    assert_string_equal(pr_buf_cstr(&b), "[\"\\u202e\"]\"\\\"" OVERRIDE "??\"");
    pr_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_forms), cmocka_unit_test(test_stored_json_and_labels)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
