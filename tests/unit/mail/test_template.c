/* A template that is encoded in parts must read like the whole text encoded at once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/hex.h"
#include "common/mail/mime/mime.h"
#include "common/mail/mime/template.h"

static struct pr_slice find(void *data, struct pr_slice name)
{
    return pr_slice_eq_str(name, "n") ? *(const struct pr_slice *)data : pr_slice(NULL, 0);
}

static void decode(struct pr_slice text, struct pr_buf *out)
{
    for (size_t column = 0; text.len > 0;) {
        char c = text.ptr[0];
        size_t n = 1;
        if (pr_slice_starts(text, PR_SLICE_LIT("=\r\n"))) {
            assert_true(column < 76);
            column = 0;
            text = pr_slice_from(text, 3);
            continue;
        }
        assert_false(pr_slice_starts(text, PR_SLICE_LIT(" \r\n")));
        if (c == '=') {
            assert_true(pr_hex_unescape('=', text, &c));
            n = 3;
        }
        column = text.ptr[0] == '\n' ? 0 : column + n;
        assert_true(column <= 77);
        pr_buf_char(out, c);
        text = pr_slice_from(text, n);
    }
}

static void compare(struct pr_slice text, struct pr_slice value, bool html)
{
    struct pr_arena arena = {0};
    struct pr_buf filled = {0}, whole = {0}, parts = {0}, want = {0}, got = {0};
    struct pr_slice name;
    struct mail_template t = pr_mail_template_make(text, html, true, &arena);
    int rc = pr_mail_substitute(text, html, SIZE_MAX, find, &value, &filled, &name);
    assert_int_equal(pr_mail_template_fill(&t, rc == 0 ? filled.len : SIZE_MAX, find, &value, &parts, &name), rc);
    if (rc == 0 && filled.len > 0)
        assert_int_equal(pr_mail_template_fill(&t, filled.len - 1, find, &value, NULL, &name), PR_ETOOBIG);
    if (rc == 0) {
        pr_mail_quoted_printable(pr_buf_slice(&filled), &whole);
        decode(pr_buf_slice(&whole), &want);
        decode(pr_buf_slice(&parts), &got);
        assert_true(pr_slice_eq(pr_buf_slice(&want), pr_buf_slice(&got)));
    }
    struct pr_buf *all[] = {&filled, &whole, &parts, &want, &got};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        pr_buf_fini(all[i]);
    pr_arena_fini(&arena);
}

static void test_reads_like_the_whole(void **state)
{
    static const char *const words[] = {"{{n}}",    "{{{ n }}}", "\r", "\n", "\r\n", " ",
                                        "\xc3\xbc", "=",         ".",  "x",  "y",    "}}"};
    static const char *const values[] = {"", "\n", "a\r", "<b> ", "From"};
    uint64_t dice = 1;
    (void)state;
    for (unsigned round = 0; round < 3000; round++) {
        struct pr_buf text = {0};
        for (unsigned i = 0; i < round % 12; i++) {
            dice = pr_hash_u64(dice + round);
            size_t word = dice % (sizeof words / sizeof words[0]),
                   times = word < 2 || (dice >> 8) % 3 == 0 ? 1 : (dice >> 16) % 220;
            while (times-- > 0)
                pr_buf_str(&text, words[word]);
        }
        pr_buf_str(&text, round % 7 == 0 ? "{{{n}}" : round % 101 == 0 ? "{{other}}" : "");
        compare(pr_buf_slice(&text), pr_slice_str(values[round % 5]), round % 2 == 0);
        pr_buf_fini(&text);
    }
}

/* HTML often is one line. Encoded as a whole, each line break after the name would move with the length of the value.
 */
static void test_the_rest_does_not_move(void **state)
{
    struct pr_arena arena = {0};
    struct pr_buf text = {0}, one = {0}, other = {0};
    struct pr_slice name, ann = PR_SLICE_LIT("Ann"), bert = PR_SLICE_LIT("Bert");
    (void)state;
    pr_buf_str(&text, "Dear {{n}}");
    for (unsigned i = 0; i < 1000; i++)
        pr_buf_printf(&text, "<p>%u</p>", i);
    struct mail_template t = pr_mail_template_make(pr_buf_slice(&text), true, true, &arena);
    assert_int_equal(pr_mail_template_fill(&t, SIZE_MAX, find, &ann, &one, &name), 0);
    assert_int_equal(pr_mail_template_fill(&t, SIZE_MAX, find, &bert, &other, &name), 0);
    assert_memory_equal(one.ptr + 200, other.ptr + 201, one.len - 200);
    pr_buf_fini(&text);
    pr_buf_fini(&one);
    pr_buf_fini(&other);
    pr_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_reads_like_the_whole),
                                       cmocka_unit_test(test_the_rest_does_not_move)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
