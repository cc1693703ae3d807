/* Text from users: byte-order marks, line ends, encodings, and invisible characters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/text.h"

#define MARK "\xef\xbb\xbf"
#define NBSP "\xc2\xa0"
#define ZWSP "\xe2\x80\x8b"
#define ZWNJ "\xe2\x80\x8c"

static void test_open(void **state)
{
    static const struct {
        struct pr_slice in;
        const char *out, *error; /* error: part of it */
        unsigned line, column;
    } rows[] = {
        {PR_SLICE_LIT(""), "", NULL, 0, 0},
        {PR_SLICE_LIT("a: b\n"), "a: b\n", NULL, 0, 0},
        {PR_SLICE_LIT(MARK), "", NULL, 0, 0},
        {PR_SLICE_LIT(MARK "a" MARK), "a" MARK, NULL, 0, 0},
        {PR_SLICE_LIT(MARK MARK "a"), "a", NULL, 0, 0},
        {PR_SLICE_LIT("\xff\xfe"
                      "a\0\xfc\0\n\0"),
         "a\xc3\xbc\n", NULL, 0, 0},
        {PR_SLICE_LIT("\xfe\xff\0a\x20\xac\xd8\x3d\xde\x00"), "a\xe2\x82\xac\xf0\x9f\x98\x80", NULL, 0, 0},
        {PR_SLICE_LIT("a\0b\0"), "ab", NULL, 0, 0},
        {PR_SLICE_LIT("\0a\0b"), "ab", NULL, 0, 0},
        {PR_SLICE_LIT("a\rb\r"), "a\nb\n", NULL, 0, 0},
        {PR_SLICE_LIT("\xef\xbb\xbf" "a\r\n\rb\n"), "a\r\n\nb\n", NULL, 0, 0},
        {PR_SLICE_LIT("\xff\xfe\0\0a\0\0\0"), NULL, "UTF-32", 1, 1},
        {PR_SLICE_LIT("\0\0\xfe\xff\0\0\0a"), NULL, "UTF-32", 1, 1},
        {PR_SLICE_LIT("\xff\xfe"
                      "a\0\n\0b\0c"),
         NULL, "UTF-16", 2, 2},
        {PR_SLICE_LIT("\xff\xfe"
                      "\x3d\xd8"
                      "a\0"),
         NULL, "UTF-16", 1, 1},
        {PR_SLICE_LIT("\xff\xfe"
                      "\x00\xde"),
         NULL, "UTF-16", 1, 1},
        {PR_SLICE_LIT("\xff\xfe"
                      "\x3d\xd8"),
         NULL, "UTF-16", 1, 1},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_text_fault f = {0};
        struct pr_buf b = {0};
        pr_buf_add(&b, rows[i].in);
        int rc = pr_text_open_buf(&b, &f);
        if (rows[i].out != NULL) {
            assert_int_equal(rc, 0);
            assert_string_equal(pr_buf_cstr(&b), rows[i].out);
        } else {
            assert_int_equal(rc, PR_EPARSE);
            assert_non_null(strstr(f.text, rows[i].error));
            assert_int_equal(f.line, rows[i].line);
            assert_int_equal(f.column, rows[i].column);
        }
        pr_buf_fini(&b);
    }
}

static void test_lines(void **state)
{
    static const struct {
        const char *text, *lines; /* joined by | */
    } rows[] = {
        {"", ""},           {"a", "a|"},         {"a\n", "a|"},  {"a\r\nb\r\n", "a|b|"},
        {"a\rb\r", "a|b|"}, {"a\n\rb", "a||b|"}, {"\n\n", "||"}, {"a\r\r\nb", "a||b|"},
        {"\r\n", "|"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_slice text = pr_slice_str(rows[i].text), line;
        struct pr_buf b = {0};
        while (pr_text_line(&text, &line)) {
            pr_buf_add(&b, line);
            pr_buf_char(&b, '|');
        }
        assert_string_equal(pr_buf_cstr(&b), rows[i].lines);
        pr_buf_fini(&b);
    }
}

/* Line ends are searched in pieces. */
static void test_long_lines(void **state)
{
    static const char *const ends[] = {"\n", "\r", "\r\n"};
    (void)state;
    for (size_t i = 0; i < 600 * PR_ARRAY_LEN(ends); i++) {
        size_t len = i / PR_ARRAY_LEN(ends);
        struct pr_buf b = {0};
        pr_buf_printf(&b, "%*s%s%*s", (int)len, "", ends[i % PR_ARRAY_LEN(ends)], (int)len + 1, "");
        struct pr_slice text = pr_buf_slice(&b), line;
        assert_true(pr_text_line(&text, &line) && line.len == len);
        assert_true(pr_text_line(&text, &line) && line.len == len + 1);
        assert_false(pr_text_line(&text, &line));
        pr_buf_fini(&b);
    }
}

static void test_trim(void **state)
{
    static const char *const rows[][2] = {
        {"", ""},
        {" \t\r\n\f\v", ""},
        {" a b ", "a b"},
        {NBSP "a" NBSP "b" NBSP ZWSP " ", "a" NBSP "b"},
        {MARK " a", "a"},
        {"a\xc2\xad", "a"},
        {"\xc3\xbc", "\xc3\xbc"},
        {"\xe4", "\xe4"},
        {"a\xa0", "a\xa0"}, /* Latin-1 is not converted */
        {"\xe2\x80\x8b\x8b", "\x8b"},
        {"\xf0\x9f\x98\x80\xef\xb8\x8f", "\xf0\x9f\x98\x80\xef\xb8\x8f"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_slice t = pr_text_trim(pr_slice_str(rows[i][0]));
        assert_int_equal(t.len, strlen(rows[i][1]));
        assert_memory_equal(t.ptr == NULL ? "" : t.ptr, rows[i][1], t.len);
    }
}

static void test_check(void **state)
{
    static const struct {
        const char *whole, *part, *error;
        unsigned line, column;
    } rows[] = {
        {"info@shop.example", "info@shop.example", NULL, 0, 0},
        {"a\tb", "a\tb", NULL, 0, 0},
        {"x\r\n\xc3\xbc shop" NBSP ".example", "shop" NBSP ".example", "U+00A0 (no-break space)", 2, 7},
        {"x\ny\n" ZWSP "z", ZWSP "z", "U+200B (zero-width space)", 3, 1},
        {"a\rb\xc2\xad"
         "c",
         "b\xc2\xad"
         "c",
         "U+00AD (soft hyphen)", 2, 2},
        {"ab" MARK "c", "ab" MARK "c", "U+FEFF (byte-order mark)", 1, 3},
        {"a\fb", "a\fb", "U+000C (control character)", 1, 2},
        {"M\xfcller", "M\xfcller", "0xFC is not UTF-8", 1, 2},
        {"\xd9\x87" ZWNJ "\xd8\xa7", "\xd9\x87" ZWNJ "\xd8\xa7", NULL, 0, 0}, /* Persian */
        {"a" ZWNJ "b", "a" ZWNJ "b", "U+200C", 1, 2},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_slice whole = pr_slice_str(rows[i].whole);
        struct pr_slice part = pr_slice_from(whole, whole.len - strlen(rows[i].part));
        struct pr_text_fault f = {0};
        assert_int_equal(pr_text_check(whole, part, &f), rows[i].error == NULL ? 0 : PR_EPARSE);
        if (rows[i].error != NULL)
            assert_non_null(strstr(f.text, rows[i].error));
        assert_int_equal(f.line, rows[i].line);
        assert_int_equal(f.column, rows[i].column);
    }
}

static void test_check_utf8(void **state)
{
    struct pr_text_fault f = {0};
    (void)state;
    assert_int_equal(pr_text_check_utf8(PR_SLICE_LIT("a" NBSP "\f"), &f), 0);
    assert_int_equal(pr_text_check_utf8(PR_SLICE_LIT("a\n\xc3\xbc\xe4 b"), &f), PR_EPARSE);
    assert_int_equal(f.line, 2);
    assert_int_equal(f.column, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_open),  cmocka_unit_test(test_lines),      cmocka_unit_test(test_trim),
        cmocka_unit_test(test_check), cmocka_unit_test(test_check_utf8), cmocka_unit_test(test_long_lines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
