/* One request to Mailgun's path, written in spellings that a seed draws, gives the same mail octet by octet. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/rng.h"
#include "common/base/scan.h"
#include "common/mail/mime/form.h"
#include "common/mail/mime/mime.h"
#include "ingress/dialects/mailgun/form.h"
#include "ingress/inject/inject_request.h"

struct writer {
    struct pr_rng rng;
    bool plain; /* every choice is the first */
    bool multipart, in_query;
    const char *eol;
    struct pr_buf target, type, body;
};

static size_t draw(struct writer *w, size_t n) { return w->plain ? 0 : (size_t)pr_rng_below(&w->rng, n); }

#define ANY(w, ...) ((const char *[]){__VA_ARGS__})[draw(w, sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *))]

static void add_escaped(struct writer *w, struct pr_slice text, struct pr_buf *out)
{
    for (size_t i = 0; i < text.len; i++)
        if (pr_all_printable(pr_slice(text.ptr + i, 1), "&%+") && draw(w, 4) > 0)
            pr_buf_char(out, (char)(text.ptr[i] == ' ' ? '+' : text.ptr[i]));
        else
            pr_buf_printf(out, draw(w, 2) == 0 ? "%%%02X" : "%%%02x", (unsigned char)text.ptr[i]);
}

static void add_content(struct writer *w, struct pr_slice value)
{
    const char *encoding = ANY(w, "", "", "8bit", "binary", "BASE64", "quoted-printable");
    if (encoding[0] != '\0')
        pr_buf_printf(&w->body, "Content-Transfer-Encoding: %s%s", encoding, w->eol);
    pr_buf_str(&w->body, w->eol);
    if (encoding[0] == 'B')
        pr_mail_base64_lines(value, &w->body);
    else if (encoding[0] != 'q')
        pr_buf_add(&w->body, value);
    for (size_t i = 0; encoding[0] == 'q' && i < value.len; i++) {
        pr_hex_escape('=', value.ptr[i], &w->body);
        pr_buf_str(&w->body, ANY(w, "", "", "", "=\r\n", "= \r\n"));
    }
    pr_buf_str(&w->body, w->eol);
}

static void begin_part(struct writer *w, const char *name)
{
    const char *quote = ANY(w, "\"", "");
    pr_buf_printf(&w->body, "--b'1%s%s", ANY(w, "", " \t"), w->eol);
    pr_buf_str(&w->body, ANY(w, "", "X-Other: name=no\r\n"));
    pr_buf_str(&w->body, ANY(w, "Content-Disposition: form-data;", "content-disposition:Form-Data ;"));
    pr_buf_str(&w->body, ANY(w, " name=", "NAME = ", "\r\n\tname=", " x=\"; name=no\"; name="));
    pr_buf_printf(&w->body, "%s%s%s%s", quote, name, ANY(w, "", "[]", "[0]"), quote);
    pr_buf_str(&w->body, ANY(w, "", " (a comment)"));
}

static void add_field(struct writer *w, const char *name, const char *value)
{
    if (w->multipart && !w->in_query) {
        bool latin1 = !pr_utf8_valid(pr_slice_str(value));
        begin_part(w, name);
        pr_buf_str(&w->body, w->eol);
        if (latin1 || draw(w, 2) > 0)
            pr_buf_printf(&w->body, "Content-Type: text/plain; charset=%s%s",
                          latin1 ? "iso-8859-1" : ANY(w, "utf-8", "\"UTF-8\"", "ISO-8859-1"), w->eol);
        add_content(w, pr_slice_str(value));
        return;
    }
    struct pr_buf *out = w->in_query ? &w->target : &w->body;
    add_escaped(w, pr_slice_str(name), out);
    pr_buf_str(out, ANY(w, "=", "[]=", "%5B12%5D="));
    add_escaped(w, pr_slice_str(value), out);
    pr_buf_str(out, ANY(w, "&", "&&"));
}

static void add_file(struct writer *w)
{
    bool nested = draw(w, 4) == 1;
    begin_part(w, "attachment");
    if (nested)
        pr_buf_printf(&w->body, "\r\nContent-Type: multipart/mixed; boundary=in\r\n\r\n--in%sContent-Disposition: file",
                      w->eol);
    pr_buf_str(&w->body, ANY(w, "; filename=\"ü;\\\".pdf\"", "; filename=u.pdf; filename*=UTF-8''%C3%BC%3B%22.pdf",
                             "; filename*=iso-8859-1'de'%FC%3B%22.pdf; filename=u.pdf",
                             "; filename*0*=utf-8''%C3; filename*1*=%BC; filename*2=\";\\\".pdf\"",
                             "; filename=\"=?utf-8?Q?=C3=BC=3B=22.pdf?=\""));
    pr_buf_printf(&w->body, "%sContent-Type: application/pdf%s", w->eol, w->eol);
    add_content(w, PR_SLICE_LIT("\r\n\0\xff\r\n--b'12\r\n--\n\r"));
    if (nested)
        pr_buf_printf(&w->body, "--in--%s", w->eol);
}

/* A list is one field or several. */
static void add_list(struct writer *w, const char *name, const char *first, const char *second)
{
    struct pr_buf both = {0};
    bool apart = draw(w, 2) == 0;
    pr_buf_printf(&both, "%s,%s%s", first, ANY(w, " ", "\r\n\t"), second);
    add_field(w, name, apart ? first : pr_buf_cstr(&both));
    if (apart)
        add_field(w, name, second);
    pr_buf_fini(&both);
}

enum item { FROM, TO, SUBJECT, TEXT, HTML, REPLY_TO, EXTRA, LAYOUT, ITEM_NR };

static void add_item(struct writer *w, size_t item)
{
    if (item == FROM)
        add_field(w, "from", ANY(w, "Zoë <a@b.test>", "\"Zoë\"\r\n <a@b.test>", "=?utf-8?B?Wm/Dqw==?= <a@b.test>"));
    if (item == TO)
        add_list(w, "to", "\"Doe, J\" <c@d.test>", ANY(w, "e+1@d.test", "<e+1@d.test>"));
    if (item == SUBJECT)
        add_field(w, "subject",
                  ANY(w, "Für dich", "Für\n dich\r\n", "=?ISO-8859-1?Q?F=FCr?= dich",
                      "=?utf-8?q?F=C3=BCr_?=\r\n =?utf-8?b?ZGljaA==?="));
    if (item == TEXT)
        add_field(w, "text", "\r\nhttps://b.test/?a=1&b=2+3 100%\r\n --b'1\r\n\r\n");
    if (item == HTML)
        add_field(w, "html", w->multipart && !w->in_query ? ANY(w, "<p>é</p>", "<p>\xe9</p>") : "<p>é</p>");
    if (item == REPLY_TO)
        add_list(w, ANY(w, "h:Reply-To", "h:reply-to"), "Help <h@b.test>", "i@b.test");
    if (item == EXTRA)
        add_list(w, "h:Keywords", "one", ANY(w, "two", "=?us-ascii?q?two?="));
    if (item == LAYOUT)
        add_field(w, ANY(w, "h:Mime-Version", "h:content-type", "h:Content-Transfer-Encoding"), "x");
}

static void write_request(struct writer *w, bool with_file)
{
    size_t first = draw(w, ITEM_NR), step = 2 * draw(w, ITEM_NR / 2) + 1, query_share = draw(w, 4);
    w->multipart = with_file || draw(w, 2) == 0;
    w->eol = ANY(w, "\r\n", "\r\n", "\n");
    pr_buf_str(&w->target, "/v3/b.test/messages?");
    if (w->multipart) {
        pr_buf_str(&w->type, ANY(w, "multipart/form-data; boundary=b'1", "Multipart/Form-Data;x=y;BOUNDARY=\"b'1\""));
        pr_buf_str(&w->body, ANY(w, "", "\r\n", "a preamble\r\n"));
    } else {
        pr_buf_str(&w->type, "application/x-www-form-urlencoded");
    }
    pr_buf_str(&w->type, ANY(w, "", "; charset=UTF-8"));
    for (size_t i = 0; i < ITEM_NR; i++) {
        w->in_query = draw(w, 3) < query_share;
        add_item(w, (first + i * step) % ITEM_NR);
        if (with_file && i == first)
            add_file(w);
    }
    pr_buf_str(&w->body, w->multipart ? ANY(w, "--b'1--\r\n", "--b'1--", "--b'1--\r\n\r\n", "--b'1-- \r\nan epilogue")
                                      : ANY(w, "", "\r\n"));
}

static void mail_of(unsigned seed, bool with_file, struct pr_buf *out)
{
    const struct inject_limits limits = {.message_size_max = 1 << 20, .recipients_max = 5};
    const struct inject_stamp stamp = {.id = PR_SLICE_LIT("1"), .hostname = PR_SLICE_LIT("mx.test")};
    struct writer w = {.plain = seed == 0};
    struct ing_form form = {0};
    struct ing_translation t;
    struct inject_request r = {0};
    pr_rng_init(&w.rng, seed);
    write_request(&w, with_file);
    ing_translation_init(&t);
    const char *fault = ing_form_read(&form, pr_buf_slice(&w.target), pr_buf_slice(&w.type), pr_buf_slice(&w.body));
    const struct ing_call call = {.fields = form.fields, .n_fields = form.n};
    if (fault != NULL || !ing_mailgun.translate(&t, &call))
        fail_msg("seed %u: %s", seed, fault != NULL ? fault : pr_buf_cstr(&t.error));
    if (!ing_inject_read_tree(&r, &limits, json_incref(t.request)) || !ing_inject_render(&r, 0, &stamp, out))
        fail_msg("seed %u: %s", seed, pr_buf_cstr(&r.error));
    assert_int_equal(r.n_rcpts, 2);
    ing_inject_request_fini(&r);
    ing_translation_fini(&t);
    ing_form_fini(&form);
    pr_buf_fini(&w.target);
    pr_buf_fini(&w.type);
    pr_buf_fini(&w.body);
}

static void test_every_spelling_gives_the_same_mail(void **state)
{
    struct pr_buf want[2] = {0};
    (void)state;
    mail_of(0, false, &want[0]);
    mail_of(0, true, &want[1]);
    assert_non_null(strstr(pr_buf_cstr(&want[1]), "%C3%BC%3B%22.pdf\r\n\r\nDQoA/w0KLS1iJzEyDQotLQoN\r\n"));
    for (unsigned seed = 1; seed <= 3000; seed++) {
        struct pr_buf got = {0};
        mail_of(seed, seed % 2 == 1, &got);
        if (!pr_slice_eq(pr_buf_slice(&got), pr_buf_slice(&want[seed % 2])))
            fail_msg("seed %u gives\n%s", seed, pr_buf_cstr(&got));
        pr_buf_fini(&got);
    }
    pr_buf_fini(&want[0]);
    pr_buf_fini(&want[1]);
}

#define PART "--b\r\nContent-Disposition: form-data; name=a\r\n"

static void test_limits_and_faults(void **state)
{
    static const struct {
        const char *repeated;
        size_t times;
        const char *fault;
    } cases[] = {
        {PART, MAIL_FORM_FIELDS_MAX - 1, "none"},
        {PART, MAIL_FORM_FIELDS_MAX, "more than 20000"},
        {"X:\r\n", MAIL_FORM_HEADER_MAX / 4, "larger than"},
        {"--b\r\n", 1, "no name"},
        {"Content-Transfer-Encoding: gzip\r\n", 1, "unknown"},
        {"\r\nno line end", 1, "incomplete"},
        {"Content-Type: multipart/mixed; boundary=c\r\n\r\n--c\r\n", 200, "incomplete"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct ing_form form = {0};
        struct pr_buf body = {0};
        pr_buf_str(&body, PART);
        for (size_t k = 0; k < cases[i].times; k++)
            pr_buf_str(&body, cases[i].repeated);
        pr_buf_str(&body, "--b--");
        const char *fault = ing_form_read(&form, PR_SLICE_LIT("/"), PR_SLICE_LIT("multipart/form-data; boundary=b"),
                                          pr_buf_slice(&body));
        fault = fault != NULL ? fault : "none";
        if (strstr(fault, cases[i].fault) == NULL)
            fail_msg("case %zu: %s", i, fault);
        ing_form_fini(&form);
        pr_buf_fini(&body);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_spelling_gives_the_same_mail),
                                       cmocka_unit_test(test_limits_and_faults)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
