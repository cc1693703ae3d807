/* What `postrider trace` shows of a session: commands and replies, but never content or secrets, however the bytes are cut. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "common/daemon/dialogue.h"

static size_t cut; /* bytes at a time; 0: all at once */

static void said(struct dialogues *d, struct dialogue *x, bool client, const char *text)
{
    struct pr_slice s = pr_slice_str(text);
    while (s.len > 0) {
        size_t n = cut == 0 || cut > s.len ? s.len : cut;
        pr_dialogue_said(d, x, client, "mx.example [192.0.2.1]", pr_slice_head(s, n));
        s = pr_slice_from(s, n);
    }
}

static void session(struct dialogues *d, struct dialogue *x)
{
    said(d, x, false, "220 hello\r\n");
    said(d, x, true, "EHLO me\r\n");
    said(d, x, false, "250-hello\r\n250 AUTH PLAIN LOGIN\r\n");
    said(d, x, true, "AUTH PLAIN c2VjcmV0\r\n");
    said(d, x, false, "535 no\r\n");
    said(d, x, true, "auth login\r\n");
    said(d, x, false, "334 VXNlcg==\r\n");
    said(d, x, true, "c2VjcmV0\r\n");
    said(d, x, false, "235 yes\r\n");
    /* A client that does not wait for the challenges, and one that uses a tab as separator. */
    said(d, x, true, "AUTH LOGIN\r\nc2VjcmV0\r\nc2VjcmV0\r\n");
    said(d, x, false, "334 VXNlcg==\r\n334 UGFzcw==\r\n235 yes\r\n");
    said(d, x, true, "AUTH\tPLAIN\tc2VjcmV0\r\n");
    said(d, x, false, "500 what?\r\n");
    /* One that goes on after a refusal, and forms that no server takes. */
    said(d, x, true, "AUTH LOGIN\r\n");
    said(d, x, false, "538 not in clear\r\n");
    said(d, x, true, "c2VjcmV0\r\nc2VjcmV0\r\n");
    said(d, x, false, "500 what\r\n500 what\r\n");
    said(d, x, true, " Auth PLAIN c2VjcmV0\r\n");
    said(d, x, false, "500 what\r\n");
    said(d, x, true, "AUTH c2VjcmV0LXNlY3JldC1zZWNyZXQ=\r\n");
    said(d, x, false, "504 no such mechanism\r\n");
    said(d, x, true, "NOOP\r\n");
    said(d, x, true, "MAIL FROM:<a@b>\r\nDATA\r\n");
    said(d, x, false, "250 ok\r\n354 go\r\n");
    said(d, x, true, "Subject: secret\r\n\r\nsecret");
    said(d, x, true, "\r\n.\r\n");
    said(d, x, false, "250 queued\r\n");
    said(d, x, true, "BDAT 8\r\nsecret\r\nBDAT 6 LAST\r\nsecret");
    said(d, x, false, "250 ok\r\n250 ok\r\n");
    /* Content that is sent before the server's 354, with replies to two other commands still due; and the same if DATA is refused. */
    said(d, x, true, "MAIL FROM:<c@d>\r\nRCPT TO:<e@f>\r\nDATA\r\nsecret\r\n");
    said(d, x, false, "250 ok\r\n");
    said(d, x, true, "secret\r\n");
    said(d, x, false, "250 ok\r\n354 go\r\n");
    said(d, x, true, "secret\r\n.\r\n");
    said(d, x, false, "250 queued\r\n");
    said(d, x, true, "DATA\r\nsecret\r\n");
    said(d, x, false, "503 no recipients\r\n");
    said(d, x, true, "QUIT\r\n");
}

static void watch(void)
{
    static const char *const wanted[] = {"220 hello", "EHLO me", "AUTH PLAIN ***", "AUTH login", "\"***\"", "538 not", "\"***\"", "\"***\"",
                                         "AUTH PLAIN ***", "AUTH ***", "NOOP", "MAIL FROM:<a@b>",
                                         "354 go", "(30 octets of content)", "250 queued", "BDAT 8", "(8 octets of content)", "BDAT 6 LAST",
                                         "(6 octets of content)", "MAIL FROM:<c@d>", "DATA", "(8 octets of content)", "(8 octets of content)",
                                         "354 go", "(11 octets of content)", "DATA", "(8 octets of content)", "503 no", "QUIT"};
    struct dialogues *d = pr_dialogues_new();
    struct dialogue unseen = {0}, seen = {0};
    struct pr_buf out = {0};
    session(d, &unseen); /* nobody watches */
    pr_dialogues_write(d, 0, PR_SLICE_LIT(""), &out);
    assert_non_null(strstr(pr_buf_cstr(&out), "{\"lines\":[],\"next\":1,"));
    session(d, &unseen); /* it had begun before */
    session(d, &seen);
    pr_buf_clear(&out);
    pr_dialogues_write(d, 1, PR_SLICE_LIT("192.0.2.1"), &out);
    const char *at = pr_buf_cstr(&out);
    for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++) {
        at = strstr(at, wanted[i]);
        if (at == NULL)
            fail_msg("%s is missing, or not in order: %s", wanted[i], pr_buf_cstr(&out));
    }
    assert_null(strstr(pr_buf_cstr(&out), "secret"));
    assert_null(strstr(pr_buf_cstr(&out), "c2VjcmV0"));
    pr_buf_clear(&out);
    pr_dialogues_write(d, 1, PR_SLICE_LIT("198.51.100.9"), &out);
    assert_non_null(strstr(pr_buf_cstr(&out), "{\"lines\":[],"));
    pr_buf_clear(&out);
    pr_dialogues_write(d, 1, PR_SLICE_LIT("MX."), &out); /* names have no case */
    assert_null(strstr(pr_buf_cstr(&out), "{\"lines\":[],"));
    pr_buf_fini(&out);
    pr_dialogues_free(d);
}

static void test_session(void **state)
{
    (void)state;
    for (cut = 0; cut < 20; cut++)
        watch();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_session)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
