/* base64: the vectors of RFC 4648 10, strictness, and the identity of decode and encode. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/base/base64.h"

static void vectors(void **state)
{
    (void)state;
    static const char *const rows[][2] = {{"", ""}, {"f", "Zg=="}, {"fo", "Zm8="}, {"foo", "Zm9v"}, {"foob", "Zm9vYg=="},
                                          {"fooba", "Zm9vYmE="}, {"foobar", "Zm9vYmFy"}, {"\xff\xfe\xfb", "//77"}};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf b = {NULL, 0, 0};
        pr_mail_base64_encode(pr_slice_str(rows[i][0]), &b);
        assert_true(pr_slice_eq_str(pr_buf_slice(&b), rows[i][1]));
        pr_buf_clear(&b);
        pr_buf_str(&b, "kept");
        assert_int_equal(pr_mail_base64_decode(pr_slice_str(rows[i][1]), &b), 0);
        assert_true(pr_slice_eq_str(pr_slice_from(pr_buf_slice(&b), 4), rows[i][0]));
        pr_buf_fini(&b);
    }
}

static void refused(void **state)
{
    (void)state;
    static const char *const rows[] = {"Z", "Zg", "Zg=", "Zh==", "Zm9=", "Zg==Zg==", "=g==", "====", "Z===", "Zm=v", "Zm9v\n",
                                       " Zm9v", "Zm9-", "Zm9_", "Zg==\r\n", "Zm9vZ", "\xc3\xbcZm"};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf b = {NULL, 0, 0};
        pr_buf_str(&b, "kept");
        if (pr_mail_base64_decode(pr_slice_str(rows[i]), &b) != PR_EPARSE)
            fail_msg("taken: %s", rows[i]);
        assert_true(pr_slice_eq_str(pr_buf_slice(&b), "kept"));
        pr_buf_fini(&b);
    }
}

static void every_length(void **state)
{
    (void)state;
    struct pr_rng rng;
    pr_rng_init(&rng, 7);
    for (size_t n = 0; n < 200; n++) {
        char bytes[200];
        struct pr_buf text = {NULL, 0, 0}, back = {NULL, 0, 0};
        pr_rng_fill(&rng, bytes, n);
        pr_mail_base64_encode(pr_slice(bytes, n), &text);
        assert_int_equal(text.len, (n + 2) / 3 * 4);
        assert_int_equal(pr_mail_base64_decode(pr_buf_slice(&text), &back), 0);
        assert_true(pr_slice_eq(pr_buf_slice(&back), pr_slice(bytes, n)));
        pr_buf_fini(&text);
        pr_buf_fini(&back);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(vectors),
        cmocka_unit_test(refused),
        cmocka_unit_test(every_length),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
