/* What we write into headers and bodies: as expected, and never more than one field or too long a line. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "common/base/rng.h"
#include "common/mail/mime/compose.h"
#include "common/mail/dot.h"
#include "common/mail/mime/header.h"
#include "common/mail/mime/mime.h"

#define S(text) PR_SLICE_LIT(text)

static void expect(struct pr_buf *b, const char *want)
{
    if (!pr_slice_eq_str(pr_buf_slice(b), want))
        print_error("is   %s\nwant %s\n", pr_buf_cstr(b), want);
    assert_true(pr_slice_eq_str(pr_buf_slice(b), want));
    pr_buf_clear(b);
}

static void test_fields(void **state)
{
    struct pr_buf b = {NULL, 0, 0};
    (void)state;
    pr_mail_field_text("Subject", S("hello world"), &b);
    expect(&b, "Subject: hello world\r\n");
    pr_mail_field_text("Subject", S("a\r\nBcc: x@y"), &b);
    expect(&b, "Subject: a??Bcc: x@y\r\n");
    pr_mail_field_text("Subject",
                       S("gr\xc3\xbc\xc3\x9f"
                         "e"),
                       &b);
    expect(&b, "Subject: =?utf-8?B?Z3LDvMOfZQ==?=\r\n");
    pr_mail_field_text("Subject", S("=?utf-8?Q?a?="), &b);
    expect(&b, "Subject: =?utf-8?B?PT91dGYtOD9RP2E/PQ==?=\r\n");
    pr_mail_field_text("Subject", S(""), &b);
    expect(&b, "Subject: \r\n");
    pr_mail_parameter("filename", S("a \"b\".txt"), &b);
    expect(&b, ";\r\n\tfilename=\"a \\\"b\\\".txt\"");
    pr_mail_parameter("filename", S("\xc3\xbc.txt"), &b);
    expect(&b, ";\r\n\tfilename*0*=utf-8''%C3%BC.txt");
    pr_buf_fini(&b);
}

/* Blanks are where a field is folded, but not between blanks. */
static void test_many_blanks(void **state)
{
    (void)state;
    char text[1500];
    struct pr_buf b = {NULL, 0, 0};
    struct pr_mail_line_check check;
    memset(text, ' ', sizeof text);
    text[0] = text[sizeof text - 1] = 'x';
    pr_mail_field_text("Subject", pr_slice(text, sizeof text), &b);
    pr_mail_line_check_init(&check);
    pr_mail_line_check(&check, pr_buf_slice(&b));
    assert_true(check.longest_line <= MAIL_LINE_MAX);
    pr_buf_fini(&b);
}

static void test_names(void **state)
{
    static const struct {
        const char *name, *want;
    } cases[] = {{"Ann Doe", "Ann Doe <a@b>"},
                 {"Doe, Ann", "\"Doe, Ann\" <a@b>"},
                 {"a\"b", "\"a\\\"b\" <a@b>"},
                 {"", "a@b"},
                 {"J\xc3\xb6rg", "=?utf-8?B?SsO2cmc=?= <a@b>"},
                 {"x\r\nBcc: c@d", "\"x??Bcc: c@d\" <a@b>"}};
    struct pr_buf b = {NULL, 0, 0};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        size_t column = 6;
        pr_mail_mailbox(pr_slice_str(cases[i].name), S("a@b"), true, &column, &b);
        expect(&b, cases[i].want);
    }
    size_t column = 6;
    pr_mail_mailbox(S("Ann"),
                    S("ann@b\xc3\xbc"
                      "cher.example"),
                    true, &column, &b);
    expect(&b, "Ann <ann@xn--bcher-kva.example>");
    pr_mail_mailbox(S(""),
                    S("j\xc3\xb6rg@b\xc3\xbc"
                      "cher.example"),
                    true, &column, &b);
    expect(&b, "j\xc3\xb6rg@b\xc3\xbc" "cher.example");
    pr_buf_fini(&b);
}

static void test_quoted_printable(void **state)
{
    struct pr_buf b = {NULL, 0, 0};
    (void)state;
    pr_mail_quoted_printable(S("a=b \n.x\r\nFrom y\rend"), &b);
    expect(&b, "a=3Db=20\r\n=2Ex\r\n=46rom y\r\nend\r\n");
    pr_mail_quoted_printable(S(""), &b);
    expect(&b, "");
    pr_buf_fini(&b);
}

/* Random octets, many of them special: lines fit, all is ASCII, each field stays one field. */
static void test_anything_fits(void **state)
{
    static const char often[] = "\r\n \t\"\\=?:;,<>()@.\xc3\xa4";
    struct pr_rng rng;
    struct pr_buf text = {NULL, 0, 0}, out = {NULL, 0, 0};
    (void)state;
    pr_rng_init(&rng, 7);
    for (unsigned round = 0; round < 3000; round++) {
        pr_buf_clear(&text);
        pr_buf_clear(&out);
        for (uint64_t n = pr_rng_below(&rng, 1500); n > 0; n--)
            pr_buf_char(&text, pr_rng_below(&rng, 2) == 0 ? often[pr_rng_below(&rng, sizeof often - 1)]
                                                          : (char)pr_rng_below(&rng, 256));
        struct pr_slice s = pr_buf_slice(&text);
        struct mail_name to[2] = {{s, S("a@b.example")}, {S(""), S("c@d.example")}};
        struct mail_attachment a = {.filename = s, .type = S("text/plain"), .content_id = S(""), .content = s};
        struct mail_extra extra = {S("X-Any"), s, false};
        struct pr_mail_compose c = {.from = {s, S("f@b.example")},
                                    .to = {to, 2},
                                    .subject = s,
                                    .text = s,
                                    .html = s,
                                    .attachments = &a,
                                    .n_attachments = 1,
                                    .extras = &extra,
                                    .n_extras = 1,
                                    .id = S("id1"),
                                    .hostname = S("h.example")};
        pr_mail_compose(&c, &out);
        struct pr_slice left = pr_buf_slice(&out);
        bool header = true;
        unsigned fields = 0;
        while (left.len > 0) {
            size_t end = pr_slice_find_slice(left, S("\r\n"));
            assert_true(end != SIZE_MAX && end <= 998);
            for (size_t i = 0; i < end; i++)
                assert_true((left.ptr[i] >= ' ' && left.ptr[i] <= '~') || left.ptr[i] == '\t');
            header = header && end > 0;
            fields += header && left.ptr[0] != ' ' && left.ptr[0] != '\t';
            left = pr_slice_from(left, end + 2);
        }
        /* From, To, Subject, Date, Message-ID, X-Any, MIME-Version, Content-Type */
        assert_int_equal(fields, 8);
    }
    pr_buf_fini(&text);
    pr_buf_fini(&out);
}

static struct pr_slice find_value(void *data, struct pr_slice name)
{
    (void)data;
    return pr_slice_eq_str(name, "n") ? S("<&>") : pr_slice(NULL, 0);
}

static void test_substitute(void **state)
{
    struct pr_buf b = {NULL, 0, 0};
    struct pr_slice name = S("");
    (void)state;
    assert_int_equal(pr_mail_substitute(S("a {{n}} {{{n}}} {{ n }} {{"), true, 100, find_value, NULL, &b, &name), 0);
    expect(&b, "a &lt;&amp;&gt; <&> &lt;&amp;&gt; {{");
    assert_int_equal(pr_mail_substitute(S("{{n}}"), false, 100, find_value, NULL, &b, &name), 0);
    expect(&b, "<&>");
    assert_int_equal(pr_mail_substitute(S("{{who}}"), false, 100, find_value, NULL, &b, &name), PR_ENOTFOUND);
    assert_true(pr_slice_eq_str(name, "who"));
    pr_buf_clear(&b);
    assert_int_equal(pr_mail_substitute(S("{{n}}{{n}}{{n}}"), false, 5, find_value, NULL, &b, &name), PR_ETOOBIG);
    pr_buf_fini(&b);
}

static void test_completion(void **state)
{
    struct pr_buf b = {NULL, 0, 0};
    struct mail_completion c = {.date = {0}, .id = S("i"), .hostname = S("h"), .sender = S("a@b"), .name = S("")};
    (void)state;
    pr_mail_complete(&c, 0, &b);
    expect(&b, "Date: Thu, 01 Jan 1970 00:00:00 +0000\r\nMessage-ID: <i@h>\r\nFrom: a@b\r\n");
    pr_mail_complete(&c, MAIL_HEADER_DATE | MAIL_HEADER_MESSAGE_ID | MAIL_HEADER_FROM, &b);
    expect(&b, "");
    c.sender = S("");
    pr_mail_complete(&c, MAIL_HEADER_DATE | MAIL_HEADER_MESSAGE_ID, &b);
    expect(&b, "From: MAILER-DAEMON@h\r\n");
    pr_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fields),           cmocka_unit_test(test_many_blanks),   cmocka_unit_test(test_names),
        cmocka_unit_test(test_quoted_printable), cmocka_unit_test(test_anything_fits), cmocka_unit_test(test_substitute), cmocka_unit_test(test_completion),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
