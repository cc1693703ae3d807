/* Which envelope senders a login may use. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "common/mail/mime/principal.h"

static bool allowed(const char *sender, const char *login, const char *pattern)
{
    struct mail_address a;
    struct pr_slice rest;
    char *patterns[] = {(char *)(uintptr_t)pattern};
    assert_int_equal(
        pr_mail_address_parse(pr_slice_str(sender), MAIL_ADDRESS_ALLOW_NULL | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest), 0);
    const struct principal user = {
        .source = PRINCIPAL_USER, .name = pr_slice_str(login), .patterns = patterns, .n_patterns = pattern == NULL ? 0 : 1};
    return pr_principal_may_send(&user, a.text, "+");
}

static void table(void **state)
{
    (void)state;
    static const struct {
        const char *sender, *login, *pattern;
        bool allowed;
    } rows[] = {
        {"<>", "bob", NULL, true},
        {"<a@b.test>", "bob", NULL, false},
        {"<bob@b.test>", "bob", NULL, false},
        {"<\"a@c.test\"@b.test>", "bob", "@c.test", false},
        {"<a@b.test>", "a@b.test", NULL, true},
        {"<A@B.Test>", "a@b.test", NULL, true},
        {"<a@b.test.>", "a@b.test", NULL, true},
        {"<aa@b.test>", "a@b.test", NULL, false},
        {"<a+shop@b.test>", "a@b.test", NULL, true},
        {"<a-shop@b.test>", "a@b.test", NULL, false},
        {"<\"a+x\"@b.test>", "a@b.test", NULL, false},
        {"<a+shop@c.test>", "a@b.test", NULL, false},
        {"<a@b.test>", "a+shop@b.test", NULL, false},
        {"<a+shop@b.test>", "bob", "A@b.test", true},
        {"<a@b.tests>", "a@b.test", NULL, false},
        {"<a@x.b.test>", "a@b.test", NULL, false},
        {"<a@b.test>", "@b.test", NULL, false}, /* a login is no pattern */
        {"<a@b.test>", "*", NULL, false},
        {"<a@b.test>", "bob", "a@b.test", true},
        {"<a@b.test>", "bob", "@b.test", true},
        {"<a@b.test>", "bob", "@B.TEST.", true},
        {"<a@x.b.test>", "bob", "@b.test", false},
        {"<a@b.test>", "bob", "*", true},
        {"<\"a@b.test\"@c.test>", "bob", "a@b.test", false},
        {"<\"a@b.test\"@c.test>", "bob", "@b.test", false},
        {"<\"x@y\"@c.test>", "bob", "\"x@y\"@c.test", true},
        {"<a@[192.0.2.1]>", "bob", "@[192.0.2.1]", true},
        {"<a@[192.0.2.1]>", "bob", "@b.test", false},
        {"<@evil.test:a@b.test>", "a@b.test", NULL, true}, /* the route is dropped */
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        if (allowed(rows[i].sender, rows[i].login, rows[i].pattern) != rows[i].allowed)
            fail_msg("%s as %s with %s", rows[i].sender, rows[i].login, rows[i].pattern == NULL ? "nothing" : rows[i].pattern);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(table)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
