/* Which reports the sender of a request by HTTP gets. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "ingress/inject/inject_request.h"

static const struct inject_limits limits = {.message_size_max = 1 << 20, .recipients_max = 5, .hops_max = 100};

/* The wishes for reports are those of SMTP. */
static void test_reports(void **state)
{
    (void)state;
    static const struct {
        const char *members;
        unsigned notify;
        enum mail_ret ret;
        bool good;
    } rows[] = {
        {"", 0, MAIL_RET_DEFAULT, true},
        {",\"notify\":\"never\",\"ret\":\"hdrs\",\"envid\":\"order 7\"", MAIL_NOTIFY_NEVER, MAIL_RET_HDRS, true},
        {",\"notify\":\"success,delay\",\"ret\":\"full\"", MAIL_NOTIFY_SUCCESS | MAIL_NOTIFY_DELAY, MAIL_RET_FULL, true},
        {",\"notify\":\"never,success\"", 0, MAIL_RET_DEFAULT, false},
        {",\"notify\":\"sucess\"", 0, MAIL_RET_DEFAULT, false},
        {",\"notify\":\"never ORCPT=rfc822;a\"", 0, MAIL_RET_DEFAULT, false},
        {",\"ret\":\"all\"", 0, MAIL_RET_DEFAULT, false},
        {",\"envid\":\"\\u00fc\"", 0, MAIL_RET_DEFAULT, false},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct inject_request r;
        struct pr_buf b = {0};
        pr_buf_printf(&b, "{\"from\":\"a@b.test\",\"to\":\"c@d.test, e@f.test\",\"text\":\"x\"%s}", rows[i].members);
        assert_int_equal(ing_inject_read_json(&r, &limits, pr_buf_slice(&b)), rows[i].good);
        assert_int_equal(r.ret, rows[i].ret);
        if (rows[i].good)
            assert_int_equal(r.messages[0].rcpts[1].notify, rows[i].notify);
        ing_inject_request_fini(&r);
        pr_buf_fini(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_reports)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
