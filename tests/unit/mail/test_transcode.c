/* Messages for hosts without some extension: converted as expected, and with the same result however the input is cut. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "common/mail/dot.h"
#include "common/mail/mime/field_mend.h"
#include "common/mail/mime/transcode.h"
#include "tests/unit/mail/exact.h"

/* In pieces of `step` octets. False: nothing had to change. */
static bool convert(unsigned to, struct pr_slice in, size_t step, struct pr_buf *out)
{
    struct mail_transcoder *t = pr_mail_transcoder_new(to);
    for (size_t at = 0; at < in.len; at += step) {
        struct pr_slice piece = exact(pr_slice_head(pr_slice_from(in, at), step));
        pr_mail_transcoder_look(t, piece);
        exact_free(piece);
    }
    bool changes = pr_mail_transcoder_begin(t);
    for (size_t at = 0; at < in.len && changes; at += step) {
        struct pr_slice piece = exact(pr_slice_head(pr_slice_from(in, at), step));
        pr_mail_transcoder_write(t, piece, out);
        exact_free(piece);
    }
    if (changes)
        pr_mail_transcoder_end(t, out);
    pr_mail_transcoder_free(t);
    return changes;
}

#define NIHON "\xe6\x97\xa5\xe6\x9c\xac"

struct sample {
    const char *name;
    unsigned to;
    const char *in, *out; /* out NULL: stays as it is */
};

static const struct sample samples[] = {
    {"plain", MAIL_TO_7BIT | MAIL_TO_LINES, "Subject: a\r\nContent-Transfer-Encoding: 8bit\r\n\r\nhello\r\n", NULL},
    {"no header for the text", MAIL_TO_7BIT, "Subject: a\r\n\r\ngr\xc3\xbc\xc3\x9f""e \r\n.\r\n",
     "Subject: a\r\nMIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n"
     "Content-Transfer-Encoding: quoted-printable\r\n\r\ngr=C3=BC=C3=9Fe=20\r\n=2E\r\n"},
    {"nobody knows the characters", MAIL_TO_7BIT, "Subject: \xfc\r\n\r\ngr\xfc\xdf""en\r\n",
     "Subject: =?unknown-8bit?B?/A==?=\r\nMIME-Version: 1.0\r\nContent-Type: text/plain; charset=unknown-8bit\r\n"
     "Content-Transfer-Encoding: quoted-printable\r\n\r\ngr=FC=DFen\r\n"},
    {"mostly not Latin", MAIL_TO_7BIT,
     "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n\r\n"
     NIHON NIHON NIHON NIHON NIHON NIHON "\r\n",
     "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: base64\r\n\r\n5pel5pys5pel5pys5pel5pys5pel5pys5pel5pys5pel5pysDQo=\r\n"},
    {"only the part that needs it, and what is around it", MAIL_TO_7BIT,
     "MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=\"a b\"\r\nContent-Transfer-Encoding: 8bit\r\n\r\n\xc3\xa4\r\n--a b\r\n\r\nplain = \r\n"
     "--a b \r\nContent-Type: text/plain; charset=utf-8\r\n\r\n\xc3\xa4, a text\r\n\r\n--a b--\r\nend",
     "MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=\"a b\"\r\nContent-Transfer-Encoding: 7bit\r\n\r\n?\?\r\n--a b\r\n\r\nplain = \r\n"
     "--a b \r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n=C3=A4, a text\r\n\r\n--a b--\r\nend"},
    {"a message in a message, never encoded itself", MAIL_TO_7BIT,
     "Content-Type: message/rfc822\r\nContent-Transfer-Encoding: 8bit\r\n\r\nSubject: \xc3\xa4\r\n\r\na text with \xc3\xa4\r\n",
     "Content-Type: message/rfc822\r\nContent-Transfer-Encoding: 7bit\r\n\r\nSubject: =?utf-8?B?w6Q=?=\r\nMIME-Version: 1.0\r\n"
     "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\na text with =C3=A4\r\n"},
    {"no last boundary, and one of the outer multipart ends the inner", MAIL_TO_7BIT,
     "Content-Type: multipart/mixed; boundary=o\r\n\r\n--o\r\nContent-Type: multipart/mixed; boundary=oi\r\n\r\n--oi\r\n\r\na text with \xc3\xa4\r\n--o\r\n\r\nabc",
     "Content-Type: multipart/mixed; boundary=o\r\nMIME-Version: 1.0\r\n\r\n--o\r\nContent-Type: multipart/mixed; boundary=oi\r\n\r\n--oi\r\n"
     "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\na text with =C3=A4\r\n--o\r\n\r\nabc"},
    {"binary", MAIL_TO_TEXT | MAIL_TO_LINES, "Content-Type: a/b\r\nContent-Transfer-Encoding: binary\r\n\r\na\nb",
     "Content-Type: a/b\r\nMIME-Version: 1.0\r\nContent-Transfer-Encoding: base64\r\n\r\nYQpi\r\n"},
    {"8-bit may stay", MAIL_TO_TEXT | MAIL_TO_LINES, "Subject: \xc3\xa4\r\n\r\n\xc3\xa4\r\n", NULL},
    {"the header may not", MAIL_TO_ASCII_HEADER, "From: \"J\xc3\xb6rg, x\" <a@x>, b@x (\xc3\xa4)\r\nSubject: Re: \xc3\xa4 \xc3\xb6 b\r\n\r\n\xc3\xa4\r\n",
     "From: =?utf-8?B?SsO2cmcsIHg=?= <a@x>, b@x (=?utf-8?B?w6Q=?=)\r\nSubject: Re: =?utf-8?B?w6Qgw7Y=?= b\r\n\r\n\xc3\xa4\r\n"},
    {"a parameter", MAIL_TO_7BIT, "Content-Type: a/b; name=\"\xc3\xa4.pdf\"; x=y\r\n\r\n",
     "Content-Type: a/b;\r\n\tname*0*=utf-8''%C3%A4.pdf;\r\n\tx=y\r\n\r\n"},
};

static void test_samples(void **state)
{
    struct pr_buf out = {0};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(samples); i++) {
        const struct sample *s = &samples[i];
        for (size_t step = 1; step < 8; step += 2) {
            pr_buf_clear(&out);
            bool changes = convert(s->to, pr_slice_str(s->in), step, &out);
            if (changes != (s->out != NULL))
                fail_msg("%s: %s", s->name, changes ? pr_buf_cstr(&out) : "nothing was changed");
            assert_slice_str(pr_buf_slice(&out), s->out == NULL ? "" : s->out);
        }
    }
    pr_buf_fini(&out);
}

static void fill(struct pr_buf *b, const char *text, size_t n)
{
    while (n-- > 0)
        pr_buf_str(b, text);
}

static size_t longest_line(struct pr_slice s)
{
    struct pr_mail_line_check c;
    pr_mail_line_check_init(&c);
    pr_mail_line_check(&c, s);
    return c.longest_line;
}

/* Long lines: in texts, in what is encoded already, and not in what is signed. */
static void test_long_lines(void **state)
{
    static const struct {
        const char *header, *text;
        bool changes;
    } parts[] = {
        {"Content-Type: text/html", "<p>word ", true},
        {"Content-Transfer-Encoding: 8bit", "\xc3\xa4", true},
        {"Content-Transfer-Encoding: base64", "QUJD", true},
        {"Content-Transfer-Encoding: quoted-printable", "=C3=A4 a", true},
        {"Content-Type: multipart/signed; boundary=b\r\n\r\n--b\r\nA: b", "word ", false},
        {"Content-Type: message/delivery-status", "word ", false},
    };
    struct pr_buf in = {0}, out = {0}, whole = {0};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(parts); i++) {
        pr_buf_clear(&in);
        pr_buf_clear(&out);
        pr_buf_clear(&whole);
        pr_buf_printf(&in, "%s\r\n\r\n", parts[i].header);
        fill(&in, parts[i].text, 800);
        pr_buf_str(&in, "\r\n");
        assert_int_equal(convert(MAIL_TO_LINES, pr_buf_slice(&in), 7, &out), parts[i].changes);
        assert_int_equal(convert(MAIL_TO_LINES, pr_buf_slice(&in), in.len, &whole), parts[i].changes);
        assert_slice(pr_buf_slice(&out), pr_buf_slice(&whole));
        assert_true(longest_line(pr_buf_slice(&out)) <= MAIL_LINE_MAX);
        /* What is written needs nothing more. */
        if (parts[i].changes)
            assert_false(convert(MAIL_TO_LINES, pr_buf_slice(&out), out.len, &whole));
    }
    pr_buf_fini(&in);
    pr_buf_fini(&out);
    pr_buf_fini(&whole);
}

/* Folded between addresses, behind blanks, and never to a line of blanks. */
static void test_folding(void **state)
{
    static const struct {
        const char *field, *text, *fold;
    } fields[] = {
        {"To: a@x.example", ", somebody@dest.example", ",\r\n somebody"},
        {"To: a@x.example", ",somebody@dest.example", ",\r\n somebody"},
        {"References: <a@b>", " <0123456789@dest.example>", ">\r\n <"},
        {"X-Note: a", " word", "word\r\n word"},
        {"Subject: a", "word", "=?utf-8?B?"},
    };
    struct pr_buf in = {0}, out = {0};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++) {
        pr_buf_clear(&in);
        pr_buf_clear(&out);
        pr_buf_str(&in, fields[i].field);
        fill(&in, fields[i].text, 400);
        pr_buf_str(&in, "\r\nDate: x\r\n\r\n");
        assert_true(convert(MAIL_TO_LINES, pr_buf_slice(&in), 100, &out));
        assert_true(longest_line(pr_buf_slice(&out)) <= MAIL_LINE_MAX);
        assert_true(pr_slice_find_slice(pr_buf_slice(&out), pr_slice_str(fields[i].fold)) != SIZE_MAX);
        assert_true(pr_slice_iends(pr_buf_slice(&out), PR_SLICE_LIT("\r\nDate: x\r\n\r\n")));
        pr_buf_clear(&out);
        pr_mail_header_fold(pr_buf_slice(&in), &out);
        assert_int_equal(longest_line(pr_buf_slice(&out)) <= MAIL_LINE_MAX, i < 4);
    }
    pr_buf_fini(&in);
    pr_buf_fini(&out);
}

/* An address whose local part is not ASCII has no other form. */
static void test_addresses(void **state)
{
    struct pr_buf out = {0};
    bool lost;
    (void)state;
    assert_true(pr_mail_transcode(MAIL_TO_ASCII_HEADER, PR_SLICE_LIT("To: J\xc3\xb6rg <j\xc3\xb6rg@x.example>\r\n\r\n"),
                                  &out, &lost));
    assert_true(lost);
    pr_buf_clear(&out);
    assert_true(
        pr_mail_transcode(MAIL_TO_ASCII_HEADER, PR_SLICE_LIT("To: J\xc3\xb6rg <jorg@x.example>\r\n\r\n"), &out, &lost));
    assert_false(lost);
    pr_buf_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_samples), cmocka_unit_test(test_long_lines),
                                       cmocka_unit_test(test_folding), cmocka_unit_test(test_addresses)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
