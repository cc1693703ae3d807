/* Addresses in headers: which are seen, and that nothing else changes. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/mime/header_rewrite.h"

static void mark(void *data, struct pr_slice address, struct pr_buf *out)
{
    (void)data;
    pr_buf_printf(out, "{%.*s}", PR_SLICE_ARG(address));
}

static const struct {
    const char *in, *out;
} cases[] = {
    {"From: a@x.test\r\n\r\na@x.test\r\n", "From: {a@x.test}\r\n\r\na@x.test\r\n"},
    {"from : Jane <jane.doe+t@x.test>\r\n", "from : Jane <{jane.doe+t@x.test}>\r\n"},
    {"Subject: a@x.test\r\nTo: b@y.test\r\n", "Subject: a@x.test\r\nTo: {b@y.test}\r\n"},
    {"To: a@x.test,\r\n b@y.test, \"c@z\" <c@z.test>\r\nX: d@x\r\n", "To: {a@x.test},\r\n {b@y.test}, \"c@z\" <{c@z.test}>\r\nX: d@x\r\n"},
    {"Cc: \"a b\"@x.test (me@home.test (or \\) not@x.test)), z@x.test\r\n",
     "Cc: {\"a b\"@x.test} (me@home.test (or \\) not@x.test)), {z@x.test}\r\n"},
    {"Resent-To: friends: a@[192.0.2.1], b@x.test.;\r\n", "Resent-To: friends: {a@[192.0.2.1]}, {b@x.test}.;\r\n"},
    {"To: \"open@x.test\r\n", "To: \"open@x.test\r\n"},
    {"To: @x.test, a@, @, a@@x.test\r\n", "To: @x.test, a@, @, a@@x.test\r\n"},
    {"To: a @ x.test\r\n", "To: a @ x.test\r\n"},
    {"To: b\xc3\xbc@x.test\n", "To: {b\xc3\xbc@x.test}\n"},
    {"Reply-To:a@x.test", "Reply-To:{a@x.test}"},
    {" folded: a@x.test\r\nTo a@x.test\r\n", " folded: a@x.test\r\nTo a@x.test\r\n"},
    {"", ""},
    {"\r\nTo: a@x.test\r\n", "\r\nTo: a@x.test\r\n"},
};

static void test_cases(void **state)
{
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct pr_buf out = {0};
        pr_mail_header_rewrite(pr_slice_str(cases[i].in), mark, NULL, &out);
        assert_string_equal(pr_buf_cstr(&out), cases[i].out);
        pr_buf_fini(&out);
    }
}

static void test_add_origin(void **state)
{
    static const struct {
        const char *in, *out; /* NULL: nothing to do */
    } rows[] = {
        {"From: root\r\n", "From: root@o.test\r\n"},
        {"From:root", "From:root@o.test"},
        {"From: root (Cron Daemon)\r\n\r\nTo: body\r\n", "From: root@o.test (Cron Daemon)\r\n\r\nTo: body\r\n"},
        {"From: (Cron, Daemon) root\r\n", "From: (Cron, Daemon) root@o.test\r\n"},
        {"From: Cron Daemon <root>\r\n", "From: Cron Daemon <root@o.test>\r\n"},
        {"From: \"root\" < root >\r\n", "From: \"root\" < root@o.test >\r\n"},
        {"To: a, b@x.test,\r\n c.d+e (x), \"f g\" <h>\r\nCc: i\r\n",
         "To: a@o.test, b@x.test,\r\n c.d+e@o.test (x), \"f g\" <h@o.test>\r\nCc: i@o.test\r\n"},
        {"To: friends: a, b@x.test; , c\r\n", "To: friends: a@o.test, b@x.test; , c@o.test\r\n"},
        {"Reply-To: b\xc3\xbc\r\n", "Reply-To: b\xc3\xbc@o.test\r\n"},
        {"To: undisclosed-recipients:;\r\n", NULL},
        {"To: undisclosed-recipients: ;\r\n", NULL},
        {"To: a@x.test, B <b@x.test>, c @ x.test, <>, <@r.test:d@x.test>\r\n", NULL},
        {"From: John Smith\r\n", NULL},
        {"From: \"root\"\r\n", NULL},
        {"To: a@\r\nCc: @a\r\nBcc: [a], <a b>, <a\r\n", NULL},
        {"To: \"a\r\nCc: (a\r\n", NULL},
        {"Subject: root\r\nMessage-ID: <root>\r\nReceived: from x; root\r\n", NULL},
        {"\r\nFrom: root\r\n", NULL},
        {"", NULL},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf out = {0};
        int rc = pr_mail_header_add_origin(pr_slice_str(rows[i].in), PR_SLICE_LIT("o.test"), 1000, &out);
        assert_int_equal(rc, rows[i].out == NULL ? PR_ENOTFOUND : 0);
        assert_string_equal(pr_buf_cstr(&out), rows[i].out == NULL ? "" : rows[i].out);
        pr_buf_fini(&out);
    }
}

static void test_origin_is_bounded(void **state)
{
    struct pr_buf out = {0};
    (void)state;
    pr_buf_str(&out, "before");
    assert_int_equal(pr_mail_header_add_origin(PR_SLICE_LIT("To: a, b, c\r\n"), PR_SLICE_LIT("o.test"), 20, &out),
                     PR_ETOOBIG);
    assert_string_equal(pr_buf_cstr(&out), "before");
    assert_int_equal(pr_mail_header_add_origin(PR_SLICE_LIT("To: a, b, c\r\n"), PR_SLICE_LIT("o.test"), 21, &out), 0);
    pr_buf_fini(&out);
}

static void test_drop_bcc(void **state)
{
    static const struct {
        const char *in, *out;
    } rows[] = {
        {"To: a\r\nBcc: b,\r\n c\r\nSubject: x\r\n\r\nBcc: body\r\n", "To: a\r\nSubject: x\r\n\r\nBcc: body\r\n"},
        {"bcc : b\r\nResent-Bcc:c\r\n", ""},
        {"X-Bcc: b\r\nBccs: c\r\nBcc\r\n", "X-Bcc: b\r\nBccs: c\r\nBcc\r\n"},
        {"\r\nBcc: b\r\n", "\r\nBcc: b\r\n"},
        {"", ""},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf b = {0};
        pr_buf_str(&b, rows[i].in);
        (void)pr_buf_reserve(&b, 1);
        b.len = pr_mail_header_drop_bcc(b.ptr, b.len);
        assert_string_equal(pr_buf_cstr(&b), rows[i].out);
        pr_buf_fini(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_cases), cmocka_unit_test(test_add_origin), cmocka_unit_test(test_origin_is_bounded), cmocka_unit_test(test_drop_bcc)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
