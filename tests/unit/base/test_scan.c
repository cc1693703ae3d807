/* Hexadecimal digits, character classes, words and lists of names. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/hex.h"
#include "common/base/scan.h"

#define S PR_SLICE_LIT

static void test_hex(void **state)
{
    struct pr_buf b = {0};
    char c = 'x';
    (void)state;
    pr_hex_encode(S(""), &b);
    pr_hex_encode(S("\0\xab"), &b);
    pr_hex_escape('=', '\xfe', &b);
    assert_true(pr_hex_decode(S("4a4B"), &b));
    assert_false(pr_hex_decode(S("4a4"), &b) || pr_hex_decode(S("4"), &b) || pr_hex_decode(S("4a4g"), &b));
    assert_string_equal(pr_buf_cstr(&b), "00ab=FEJK");
    assert_false(pr_hex_unescape('%', S("%4"), &c) || pr_hex_unescape('%', S("%4z"), &c) ||
                 pr_hex_unescape('%', S("=41"), &c));
    assert_int_equal(c, 'x');
    assert_true(pr_hex_unescape('%', S("%41z"), &c) && c == 'A');
    pr_buf_fini(&b);
}

static void test_characters(void **state)
{
    (void)state;
    assert_true(pr_all_alnum(S("a-1"), "-") && pr_all_printable(S("a ~"), "") && pr_no_controls(S("\xc3\xa9 ")));
    assert_false(pr_all_alnum(S("a\0"), "-") || pr_all_printable(S("a b"), " ") || pr_all_printable(S("\xc3\xa9"), ""));
    assert_false(pr_no_controls(S("a\x7f")));
    assert_int_equal(pr_utf8_head(S("a\xc3\xa9"), 2).len, 1);
    assert_int_equal(pr_utf8_head(S("a\xc3\xa9"), 9).len, 3);
}

static void test_words(void **state)
{
    static const char *const names[] = {NULL, "one", "two"};
    struct pr_slice rest = S(" ,one, Two");
    (void)state;
    assert_int_equal(pr_name_index(pr_take_word(&rest, " ,"), names, 3), 1);
    struct pr_slice second = pr_take_word(&rest, " ,");
    assert_int_equal(pr_name_index(second, names, 3), 3);
    assert_true(PR_IS_ONE_OF(second, names));
    assert_false(PR_IS_ONE_OF(pr_take_word(&rest, " ,"), names));
    assert_true(pr_domain_within(S("a.B.test"), S("b.test")) && pr_domain_within(S("b.test"), S("b.test")));
    assert_false(pr_domain_within(S("ab.test"), S("b.test")) || pr_domain_within(S("test"), S("b.test")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_hex), cmocka_unit_test(test_characters),
                                       cmocka_unit_test(test_words)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
