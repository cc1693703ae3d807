/* An operator's texts for reports, and the languages of a message. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/dsn/dsn_template.h"

static void a_file(void **state)
{
    static const char file[] = "# comment\r\n\r\nsuccess_template = <<END\r\nSUBJECT:  Done \r\n\r\n# text\r\n END\r\nEND\r\n"
                               "verify_template = <<EOF\nEOF\n"
                               "expanded_template=<<EOF\nNo fields: here\nEOF";
    struct mail_template t[MAIL_DSN_KIND_NR];
    unsigned line = 0;
    (void)state;
    assert_null(pr_mail_templates_parse(pr_slice_str(file), t, &line));
    assert_int_equal(t[MAIL_DSN_FAILURE].line, 0);
    assert_int_equal(t[MAIL_DSN_RELAYED].line, 3);
    assert_true(pr_slice_eq_str(t[MAIL_DSN_RELAYED].subject, "Done") && pr_slice_eq_str(t[MAIL_DSN_DELIVERED].text, "# text\r\n END\r\n"));
    assert_true(pr_slice_eq_str(t[MAIL_DSN_EXPANDED].text, "No fields: here\n"));
    assert_non_null(pr_mail_templates_parse(PR_SLICE_LIT("\ndelay_template = <<EOF\nFrom: a\nBcc: b\nEOF\n"), t, &line));
    assert_int_equal(line, 4);
    assert_non_null(pr_mail_templates_parse(PR_SLICE_LIT("other_template = <<EOF\nEOF\n"), t, &line));
    assert_non_null(pr_mail_templates_parse(PR_SLICE_LIT("delay_template = text\n"), t, &line));
}

static bool value(void *data, struct pr_slice name, struct pr_buf *out)
{
    (void)data;
    pr_buf_str(out, "$1");
    return pr_slice_eq_str(name, "a_b");
}

static void names(void **state)
{
    struct pr_buf out = {0};
    struct pr_slice name;
    (void)state;
    assert_true(pr_mail_template_expand(PR_SLICE_LIT("$a_b.${a_b}c$(a_b) $$a_b\r\n"), value, NULL, &out, &name));
    assert_string_equal(pr_buf_cstr(&out), "$1.$1c$1 $a_b\n");
    assert_false(pr_mail_template_expand(PR_SLICE_LIT("${a_b"), value, NULL, &out, &name));
    assert_false(pr_mail_template_expand(PR_SLICE_LIT("5 $"), value, NULL, &out, &name));
    pr_buf_fini(&out);
}

static void from(void **state)
{
    static const char *const cases[][2] = {
        {"daemon (Mail)", "daemon@h (Mail)"}, {"The Mail <daemon>", "The Mail <daemon@h>"}, {"daemon", "daemon@h"}, {"a@b (c)", "a@b (c)"}, {"", ""}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct pr_buf out = {0};
        pr_mail_template_from(pr_slice_str(cases[i][0]), PR_SLICE_LIT("h"), &out);
        assert_string_equal(pr_buf_cstr(&out), cases[i][1]);
        pr_buf_fini(&out);
    }
}

static void languages(void **state)
{
    static const char *const wanted[] = {"pt-BR", "es", "fr", "de"};
    struct pr_slice found[MAIL_LANGUAGES_MAX];
    (void)state;
    assert_int_equal(pr_mail_languages(PR_SLICE_LIT("Content-Language: de (German)\r\n"
                                                    "Accept-Language: fr;q=0.25, *, it;q=0,\r\n es; q=0.3, pt-BR\r\n\r\n"), found), 4);
    for (size_t i = 0; i < PR_ARRAY_LEN(wanted); i++)
        assert_true(pr_slice_eq_str(found[i], wanted[i]));
    assert_int_equal(pr_mail_languages(PR_SLICE_LIT("Accept-Language: a,b,c,d,e,f,g,h,i,j\r\nContent-Language: k\r\n\r\n"), found), MAIL_LANGUAGES_MAX);
}

/* The longest text, in a report that is full already. */
static void a_full_report_still_fits(void **state)
{
    static char text[MAIL_DSN_TEXT_MAX], field[MAIL_DSN_FIELD_MAX], diagnostic[1000], content[MAIL_DSN_CONTENT_MAX];
    static const struct mail_rcpt *rcpts[1000];
    struct pr_buf out = {0};
    (void)state;
    for (size_t i = 0; i < sizeof text; i += 2)
        memcpy(text + i, i % 800 == 798 ? "x\n" : "\xc3\xa4", 2);
    memset(field, 'f', sizeof field);
    memset(diagnostic, 'd', sizeof diagnostic);
    memset(content, '\n', sizeof content);
    struct mail_rcpt r = {.address = PR_SLICE_LIT("a@b.example"), .code = 550, .remote = {field, sizeof field}, .diagnostic = {diagnostic, sizeof diagnostic}};
    struct mail_envelope e = {.sender = PR_SLICE_LIT("c@d.example")};
    struct mail_dsn_text own = {.from = {field, sizeof field}, .subject = {text, MAIL_DSN_FIELD_MAX}, .text = {text, sizeof text}};
    struct mail_dsn d = {.original = &e, .rcpts = rcpts, .content = {content, sizeof content}, .content_complete = true, .text = &own};
    for (size_t room = pr_mail_dsn_room(sizeof content); d.n_rcpts < PR_ARRAY_LEN(rcpts) && pr_mail_dsn_take(&room, &r);)
        rcpts[d.n_rcpts++] = &r;
    pr_mail_dsn_format(&d, &out);
    assert_in_range(out.len, MAIL_DSN_MAX / 2, MAIL_DSN_MAX);
    pr_buf_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file),
        cmocka_unit_test(names),
        cmocka_unit_test(from),
        cmocka_unit_test(languages),
        cmocka_unit_test(a_full_report_still_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
