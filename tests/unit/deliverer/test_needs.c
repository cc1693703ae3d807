/* Which messages must be converted for which hosts, both for contents that are available and for those known only from the envelope. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/mime/transcode.h"
#include "common/mail/client/client.h"

enum { OLD = 0, MODERN = DLV_CAP_8BITMIME | DLV_CAP_SMTPUTF8, ALL = MODERN | DLV_CAP_CHUNKING | DLV_CAP_BINARYMIME };
enum { SEVEN = MAIL_TO_7BIT | MAIL_TO_TEXT, TEXT = MAIL_TO_TEXT | MAIL_TO_LINES };

static const char umlaut[] = "Subject: x\r\n\r\n\xc3\xbc\r\n", subject[] = "Subject: \xc3\xbc\r\n\r\nx\r\n",
                  signed_[] = "Subject: \xc3\xbc\r\nDKIM-Signature: v=1\r\n\r\nx\r\n", address[] = "To: <\xc3\xbc@x.example>\r\n\r\nx\r\n",
                  latin1[] = "Subject: \xfc\r\n\r\nx\r\n",
                  plain[] = "Subject: x\r\n\r\nx\r\n";

static const struct {
    const char *name, *content; /* NULL: in chunks */
    struct mail_envelope e;
    unsigned caps;
    bool lmtp;
    unsigned want;
} cases[] = {
    {"claimed only", plain, {.body = MAIL_BODY_8BITMIME, .smtputf8 = true}, OLD, false, 0},
    {"8-bit", umlaut, {.body = MAIL_BODY_8BITMIME}, OLD, false, SEVEN},
    {"8-bit, not announced", umlaut, {.body = MAIL_BODY_7BIT}, OLD, false, SEVEN},
    {"8-bit, 8BITMIME", umlaut, {.body = MAIL_BODY_8BITMIME, .smtputf8 = true}, DLV_CAP_8BITMIME, false, 0},
    {"UTF-8 header", subject, {.smtputf8 = true}, DLV_CAP_8BITMIME, false, MAIL_TO_ASCII_HEADER},
    {"UTF-8 header, SMTPUTF8", subject, {.smtputf8 = true}, MODERN, false, 0},
    {"UTF-8 header, mailbox server", subject, {.smtputf8 = true}, DLV_CAP_8BITMIME, true, 0},
    {"UTF-8 header without SMTPUTF8", subject, {.smtputf8 = false}, DLV_CAP_8BITMIME, false, 0},
    {"the same of our users", subject, {.submitted = true}, DLV_CAP_8BITMIME, false, MAIL_TO_ASCII_HEADER},
    {"the same, SMTPUTF8", subject, {.submitted = true}, MODERN, false, MAIL_TO_ASCII_HEADER},
    {"the same, mailbox server", subject, {.submitted = true}, MODERN, true, 0},
    {"the same, signed by them", signed_, {.submitted = true}, MODERN, false, 0},
    {"the same, an address", address, {.submitted = true}, MODERN, false, 0},
    {"the same, not UTF-8", latin1, {.submitted = true}, MODERN, false, 0},
    {"binary", "Subject: x\r\n\r\na\nb", {.body = MAIL_BODY_BINARYMIME}, MODERN, false, TEXT},
    {"binary, BINARYMIME", "Subject: x\r\n\r\na\nb", {.body = MAIL_BODY_BINARYMIME}, ALL, false, 0},
    {"chunks of ASCII", NULL, {.body = MAIL_BODY_7BIT, .submitted = true}, OLD, false, 0},
    {"chunks, 8-bit", NULL, {.body = MAIL_BODY_8BITMIME}, OLD, false, SEVEN},
    {"chunks, UTF-8 header without SMTPUTF8", NULL, {.body = MAIL_BODY_8BITMIME, .submitted = true, .needs_words = true}, MODERN, false,
     MAIL_TO_ASCII_HEADER},
    {"chunks, long lines of our users", NULL, {.long_lines = true, .submitted = true}, MODERN, false, MAIL_TO_LINES},
    {"chunks, long lines of strangers", NULL, {.long_lines = true}, MODERN, false, 0},
};

static void test_needs(void **state)
{
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct dlv_caps caps = {.bits = cases[i].caps};
        struct dlv_mail m = {
            .envelope = &cases[i].e, .complete = cases[i].content != NULL, .content = pr_slice_str(cases[i].content)};
        m.facts = dlv_mail_look(&m);
        unsigned got = dlv_mail_needs(&m, &caps, cases[i].lmtp);
        if (got != cases[i].want)
            fail_msg("%s: %x, not %x", cases[i].name, got, cases[i].want);
        m.fit = got;
        assert_int_equal(dlv_mail_needs(&m, &caps, cases[i].lmtp), 0);
    }
}

/* RFC 5321 4.5.3.1.6 counts without the line end. */
static void test_long_lines(void **state)
{
    struct pr_buf b = {NULL, 0, 0};
    (void)state;
    for (size_t n = 998; n <= 999; n++)
        for (size_t before = 0; before < 2600; before += before < 990 ? 45 : 1) {
            bool submitted = before % 2 == 0;
            struct mail_envelope e = {.submitted = submitted};
            struct dlv_caps caps = {.bits = ALL};
            pr_buf_clear(&b);
            while (b.len < before)
                pr_buf_str(&b, b.len % 3 == 0 ? "\r\n" : "a short line\r\n");
            pr_buf_str(&b, "\r\n");
            memset(pr_buf_reserve(&b, n), 'x', n);
            b.len += n;
            pr_buf_str(&b, "\r\n");
            struct dlv_mail m = {.envelope = &e, .complete = true, .content = pr_buf_slice(&b)};
            m.facts = dlv_mail_look(&m);
            assert_int_equal(dlv_mail_needs(&m, &caps, false), n == 999 && submitted ? MAIL_TO_LINES : 0);
        }
    pr_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_needs), cmocka_unit_test(test_long_lines)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
