/* Tables and the screen count columns, not characters. This program runs in the C locale. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

#include "deploy/cli/base/screen.h"
#include "deploy/cli/base/table.h"

#define ACUTE "\xcc\x81"

static void expect_table(const char *const *names, size_t fits, const char *expected)
{
    static const char *const headers[] = {"NAME", ">N", NULL};
    struct cli_table t;
    struct pr_buf out = {0};
    cli_table_init(&t, headers, true);
    t.fits = fits;
    for (; *names != NULL; names++) {
        cli_table_cell(&t, "%s", *names);
        cli_table_cell(&t, "1");
    }
    cli_table_end(&t, &out);
    assert_string_equal(pr_buf_cstr(&out), expected);
    pr_buf_fini(&out);
}

static void wide_and_combining_characters_are_aligned(void **state)
{
    (void)state;
    expect_table((const char *const[]){"日本語", "cafe" ACUTE, "abcde", NULL}, 0,
                 "NAME    N\n"
                 "日本語  1\n"
                 "cafe" ACUTE "    1\n"
                 "abcde   1\n");
    assert_int_equal(MB_CUR_MAX, 1); /* the locale is as it was */
}

static void a_line_ends_between_whole_characters(void **state)
{
    (void)state;
    expect_table((const char *const[]){"a一二三四五六七八九", "0123456789abcdee" ACUTE "x", NULL}, 19,
                 "NAME              N\n"
                 "a一二三四五六七   1\n"
                 "八九\n"
                 "0123456789abcdee" ACUTE "  1\n"
                 "x\n");
}

static void the_screen_is_filled_to_its_edge(void **state)
{
    struct pr_buf out = {0};
    (void)state;
    cli_paint(PR_SLICE_LIT("日本語\näöüäöü\n\xff\xff\xff\xff\xff\xff"), 5, 10, &out);
    assert_string_equal(pr_buf_cstr(&out), "\033[H日本\033[K\näöüäö\033[K\n\xff\xff\xff\xff\xff\033[K\n\033[J");
    pr_buf_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(wide_and_combining_characters_are_aligned),
                                       cmocka_unit_test(a_line_ends_between_whole_characters),
                                       cmocka_unit_test(the_screen_is_filled_to_its_edge)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
