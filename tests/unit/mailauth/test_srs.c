/* SRS: the edges of time and length. tests/e2e/delivery/test_forwarding.py compares addresses with those of Mail::SRS. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/mailauth/srs.h"

static const uint64_t DAY = 86400000;
static const struct srs_rules rules = {{"fwd.example", 11}, {"secret", 6}, {NULL, 0}, 8, 21 * 86400000ULL};

static struct mail_address address(struct pr_slice text)
{
    struct mail_address a;
    struct pr_slice rest;
    assert_int_equal(pr_mail_address_parse(text, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest), 0);
    return a;
}

/* Rewrites on one day and reverses on another. */
static void check(const char *sender, uint64_t made, uint64_t asked, enum srs_result result, const char *back)
{
    struct pr_buf there = {0}, out = {0};
    struct mail_address a = address(pr_slice_str(sender));
    assert_true(pr_srs_forward(&rules, &a, (pr_wall){made * DAY}, &there));
    a = address(pr_buf_slice(&there));
    assert_int_equal(pr_srs_reverse(&rules, &a, (pr_wall){asked * DAY}, &out), result);
    assert_string_equal(pr_buf_cstr(&out), back);
    pr_buf_fini(&there);
    pr_buf_fini(&out);
}

static void age(void **state)
{
    (void)state;
    check("a@b.example", 1020, 1041, SRS_OK, "a@b.example"); /* the counter of days begins again at 1024 */
    check("a@b.example", 1020, 1042, SRS_OLD, "");
    check("a@b.example", 1020, 1019, SRS_OK, "a@b.example");
    check("a@b.example", 1020, 1018, SRS_OLD, "");
}

static void odd_senders(void **state)
{
    struct pr_buf long_one = {0}, out = {0};
    (void)state;
    check("j\xc3\xb6@b\xc3\xbc" "cher.example", 1, 1, SRS_OK, "j\xc3\xb6@xn--bcher-kva.example");
    check("\"a\\\"@b\"@c.example", 1, 1, SRS_OK, "\"a\\\"@b\"@c.example");
    check("SRS1=odd@c.example", 1, 1, SRS_OK, "SRS1=odd@c.example");
    check("SRS0+h=t=d.example=a@c.example", 1, 500, SRS_OK, "SRS0+h=t=d.example=a@c.example");
    pr_buf_printf(&long_one, "%0250d@b.example", 1);
    struct mail_address a = address(pr_buf_slice(&long_one)), literal = address(PR_SLICE_LIT("a@[192.0.2.1]"));
    assert_false(pr_srs_forward(&rules, &a, (pr_wall){0}, &out) || pr_srs_forward(&rules, &literal, (pr_wall){0}, &out));
    assert_int_equal(out.len, 0);
    a = address(PR_SLICE_LIT("SRS0=12345678=AA=b.example=a@other.example"));
    assert_int_equal(pr_srs_reverse(&rules, &a, (pr_wall){0}, &out), SRS_OTHER);
    pr_buf_fini(&long_one);
    pr_buf_fini(&out);
}

static void no_secret_is_no_key(void **state)
{
    /* The hash is that of the empty key, which an unset old_secret must not stand for. */
    struct mail_address a = address(PR_SLICE_LIT("SRS0=qxImYNVl=AA=b.example=a@fwd.example"));
    struct pr_buf out = {0};
    (void)state;
    assert_int_equal(pr_srs_reverse(&rules, &a, (pr_wall){0}, &out), SRS_FORGED);
}

static void no_slash(void **state)
{
    struct pr_buf sender = {0}, made = {0};
    unsigned replaced[2] = {0, 0};
    (void)state;
    for (unsigned i = 0; i < 400; i++) {
        pr_buf_clear(&sender);
        pr_buf_clear(&made);
        pr_buf_printf(&sender, i % 2 == 0 ? "a%u@b.example" : "SRS0=h=t=d.example=a%u@b.example", i);
        struct mail_address a = address(pr_buf_slice(&sender));
        assert_true(pr_srs_forward(&rules, &a, (pr_wall){100 * DAY}, &made));
        assert_null(strchr(pr_buf_cstr(&made), '/'));
        replaced[i % 2] += strchr(pr_buf_cstr(&made), '_') != NULL;
        check(pr_buf_cstr(&sender), 100, 117, SRS_OK, pr_buf_cstr(&sender));
    }
    assert_true(replaced[0] == 0 && replaced[1] > 0);
    pr_buf_fini(&sender);
    pr_buf_fini(&made);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(age),
        cmocka_unit_test(no_slash),
        cmocka_unit_test(odd_senders),
        cmocka_unit_test(no_secret_is_no_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
