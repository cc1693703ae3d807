/* The unsubscribe link replaces its placeholder in any transfer encoding, however the input is split. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/mime/filler.h"
#include "common/mail/mime/transcode.h"

/* Appends nothing if there is no placeholder. */
static void fill(unsigned to, struct pr_slice in, size_t step, struct pr_buf *out)
{
    struct mail_transcoder *t = pr_mail_transcoder_new(to);
    pr_mail_transcoder_fill(t, PR_SLICE_LIT("{{u}}"), PR_SLICE_LIT("LINK"));
    for (size_t at = 0; at < in.len; at += step)
        pr_mail_transcoder_look(t, pr_slice_head(pr_slice_from(in, at), step));
    bool changes = pr_mail_transcoder_begin(t);
    for (size_t at = 0; at < in.len && changes; at += step)
        pr_mail_transcoder_write(t, pr_slice_head(pr_slice_from(in, at), step), out);
    if (changes)
        pr_mail_transcoder_end(t, out);
    pr_mail_transcoder_free(t);
}

#define MIME "MIME-Version: 1.0\r\n"
#define QP "Content-Transfer-Encoding: quoted-printable\r\n\r\n"
#define BASE64 "Content-Transfer-Encoding: base64\r\n\r\n"
#define PARTS(type) MIME "Content-Type: multipart/" type "; boundary=b\r\n\r\n"
#define NOT_FOR_READERS                                                                                                \
    PARTS("mixed")                                                                                                     \
    "{{u}}\r\n--b\r\nContent-Type: image/png\r\n\r\n{{u}}\r\n"                                                         \
    "--b\r\nContent-Disposition: attachment\r\n\r\n{{u}}\r\n"                                                          \
    "--b\r\nContent-Type: message/rfc822\r\n\r\nSubject: x\r\n\r\n{{u}}\r\n--b\r\n"

static void test_samples(void **state)
{
    static const struct {
        const char *in, *out;
    } samples[] = {
        {"Subject: {{u}}\r\n\r\n{{u\r\n}}\r\n", ""},
        {"Subject: a\r\n\r\n{{{u}}} a=b {{u\r\n", "Subject: a\r\n" MIME QP "{LINK} a=3Db {{u\r\n"},
        {MIME QP "=C3=BC {=\r\n{=75= \r\n}} = x\r\n", MIME QP "=C3=BC LINK =3D x\r\n"},
        {MIME QP "{{u}}=\r\n", MIME QP "LINK=\r\n"},
        {MIME BASE64 "YSB7e3\r\nV9fQ0K\r\n", MIME BASE64 "YSBMSU5LDQo=\r\n"},
        {PARTS("mixed") "--b\r\n" QP "{{u}}\r\n=2D-b\r\n--b--\r\n",
         PARTS("mixed") "--b\r\n" QP "LINK\r\n=2D-b\r\n--b--\r\n"},
        {NOT_FOR_READERS "\r\n{{u}}\r\n--b--\r\n", NOT_FOR_READERS QP "LINK\r\n--b--\r\n"},
        {PARTS("signed") "--b\r\n\r\n{{u}}\r\n--b--\r\n", ""},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(samples); i++)
        for (size_t step = 1; step < 1000; step *= 3) {
            struct pr_buf out = {0};
            fill(MAIL_TO_FILLED, pr_slice_str(samples[i].in), step, &out);
            assert_string_equal(pr_buf_cstr(&out), samples[i].out);
            pr_buf_fini(&out);
        }
}

static void test_growth_is_limited(void **state)
{
    struct pr_buf in = {0};
    struct pr_buf out = {0};
    (void)state;
    pr_buf_str(&in, MIME "\r\n");
    for (unsigned i = 0; i <= MAIL_FILLINGS_MAX; i++)
        pr_buf_str(&in, "{{u}}\r\n");
    fill(MAIL_TO_FILLED, pr_buf_slice(&in), in.len, &out);
    assert_true(pr_slice_iends(pr_buf_slice(&out), PR_SLICE_LIT("LINK\r\n{{u}}\r\n")));
    pr_buf_fini(&in);
    pr_buf_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_samples), cmocka_unit_test(test_growth_is_limited)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
