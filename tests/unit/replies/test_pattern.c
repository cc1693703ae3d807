/* Replies without their addresses and ids. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/delivery/replies/pattern.h"

static void test_what_varies_is_taken_out(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"550 5.1.1 <o'neil@dest.example>: no such user.", "550 5.1.1 <address>: no such user."},
        {"421-4.7.28 [192.0.2.1      15] Too much\r\n421 4.7.28 d9443c01a7336-1f8si22.3 - gsmtp",
         "421-4.7.28 [<ip> <n>] Too much <n> 4.7.28 <id> - gsmtp"},
        {"550 2001:db8::1 is listed (S3150) [AB1.mx.example 2026-01-02T03:04:05.678Z 08DC1F]",
         "550 <ip> is listed (S3150) [<host> <id> <id>]"},
        {"554 see https://list.example/query/ip/192.0.2.7?to=a%40b&p=Policy",
         "554 see https://list.example/query/ip/<id>?to=<id>&p=Policy"},
        {"host mx.dest.example[192.0.2.1] said: 451 wait 300 seconds ", "host <host>[<ip>] said: 451 wait <n> seconds"},
        {"550 <b>gr\xc3\xbc\xff</b>\x1b", "550 <b>gr\xc3\xbc?</b>"},
        {" <", "<"},
        {"", ""},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct pr_buf out = {0};
        pr_reply_pattern(pr_slice_str(cases[i][0]), &out);
        assert_string_equal(pr_buf_cstr(&out), cases[i][1]);
        pr_buf_fini(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_varies_is_taken_out)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
