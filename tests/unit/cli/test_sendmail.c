/* The sendmail command alone: arguments as programs pass them, and messages as programs write them. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/sendmail/sendmail.h"

enum { ARGS_MAX = 12 };

static int parse(const char *line, struct sendmail_args *a, char *copy, char **argv)
{
    int argc = 0;
    memcpy(copy, line, strlen(line) + 1);
    for (struct pr_slice rest = pr_slice_str(copy); rest.ptr != NULL && argc < ARGS_MAX;) {
        struct pr_slice word = pr_slice_cut(rest, ' ', &rest);
        argv[argc] = (char *)(uintptr_t)word.ptr;
        argv[argc++][word.len] = '\0';
    }
    argv[argc] = NULL;
    return cli_sendmail_parse_args(argc, argv, a);
}

static const struct {
    const char *line, *sender;
    enum sendmail_mode mode;
    bool from_header, ignore_dots;
    size_t n;
    int code;
} lines[] = {
    {"sendmail -t -i", NULL, SENDMAIL_DELIVER, true, true, 0, 0},
    {"sendmail -ti", NULL, SENDMAIL_DELIVER, true, true, 0, 0},
    {"sendmail -oi -oem -odb -fa@b c@d e@f", "a@b", SENDMAIL_DELIVER, false, true, 2, 0},
    {"sendmail a@b -f c@d -- -odd@x", "c@d", SENDMAIL_DELIVER, false, false, 2, 0},
    {"sendmail -FCronDaemon -i -B8BITMIME -oem root", NULL, SENDMAIL_DELIVER, false, true, 1, 0},
    {"sendmail -f  x@y", "", SENDMAIL_DELIVER, false, false, 1, 0}, /* an empty word: no sender */
    {"sendmail -bs", NULL, SENDMAIL_SMTP, false, false, 0, 0},
    {"sendmail -bp", NULL, SENDMAIL_LIST, false, false, 0, 0},
    {"sendmail -q15m", NULL, SENDMAIL_QUEUE, false, false, 0, 0},
    {"sendmail -I", NULL, SENDMAIL_ALIASES, false, false, 0, 0},
    {"sendmail -bd", NULL, SENDMAIL_DELIVER, false, false, 0, EX_USAGE},
    {"sendmail -qsoon", NULL, SENDMAIL_QUEUE, false, false, 0, EX_USAGE},
    {"sendmail -R some", NULL, SENDMAIL_DELIVER, false, false, 0, EX_USAGE},
    {"sendmail -N success,DELAY a@b", NULL, SENDMAIL_DELIVER, false, false, 1, 0},
    {"sendmail -N nevr a@b", NULL, SENDMAIL_DELIVER, false, false, 0, EX_USAGE},
    {"sendmail -N never,delay a@b", NULL, SENDMAIL_DELIVER, false, false, 0, EX_USAGE},
    {"sendmail -N delay, a@b", NULL, SENDMAIL_DELIVER, false, false, 0, EX_USAGE},
    {"sendmail -N never\r", NULL, SENDMAIL_DELIVER, false, false, 0, EX_USAGE},
    {"sendmail -f", NULL, SENDMAIL_DELIVER, false, false, 0, EX_USAGE},
};

static void test_arguments(void **state)
{
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(lines); i++) {
        struct sendmail_args a;
        char copy[200], *argv[ARGS_MAX + 1];
        assert_int_equal(parse(lines[i].line, &a, copy, argv), lines[i].code);
        if (lines[i].code != 0)
            continue;
        assert_int_equal(a.mode, lines[i].mode);
        assert_int_equal(a.from_header, lines[i].from_header);
        assert_int_equal(a.ignore_dots, lines[i].ignore_dots);
        assert_int_equal(a.n_recipients, lines[i].n);
        assert_int_equal(a.sender != NULL, lines[i].sender != NULL);
        if (a.sender != NULL)
            assert_string_equal(a.sender, lines[i].sender);
    }
}

#define OWN "Received: by h.example (Postfix, from userid 7)\r\n\tid i; Thu, 01 Jan 1970 00:00:00 +0000\r\n"
#define DATE "Date: Thu, 01 Jan 1970 00:00:00 +0000\r\n"
#define ID "Message-ID: <i@h.example>\r\n"
#define FROM "From: Joe <joe@h.example>\r\n"

static const struct {
    const char *input, *rcpts; /* rcpts: with blanks */
    const char *content;       /* behind our own field */
} messages[] = {
    {"To: a@b, c\nBcc: d@e\nSubject: x\n\nbody\n", "z@y a@b c@h.example d@e",
     "To: a@b, c@h.example\r\nSubject: x\r\n" DATE ID FROM "\r\nbody\r\n"},
    {"From me Thu Jan 1\nTo: a@b\n\nbody", "z@y a@b", "To: a@b\r\n" DATE ID FROM "\r\nbody\r\n"},
    {"Resent-To: r@s\nTo: a@b\r\nResent-Bcc: t@u\nReturn-Path: <x>\n\n", "z@y r@s t@u",
     "Resent-To: r@s\r\nTo: a@b\r\n" DATE ID FROM "\r\n"},
    {"To: Ann <a@b>\n Bob <c@d>\nCc: e@f g@h\n\nx\n", "z@y a@b c@d e@f g@h", /* commas are missing */
     "To: Ann <a@b>\r\n Bob <c@d>\r\nCc: e@f g@h\r\n" DATE ID FROM "\r\nx\r\n"},
    {"\xef\xbb\xbfTo: a@b\xc2\xa0\n\nx\n", "z@y a@b", "To: a@b\r\n" DATE ID FROM "\r\nx\r\n"}, /* what nobody sees */
    {"To: =?utf-8?Q?J=C3=B6rg?= <joe>, c\nSubject : x\n\nx\n", "z@y joe@h.example c@h.example",
     "To: =?utf-8?Q?J=C3=B6rg?=\r\n <joe@h.example>, c@h.example\r\nSubject: x\r\n" DATE ID FROM "\r\nx\r\n"},
    {"just text\nTo: a@b\n", "z@y", DATE ID FROM "\r\njust text\r\nTo: a@b\r\n"},
    {"", "z@y", DATE ID FROM "\r\n"},
    {"Date: d\nMessage-Id: m\nFrom: f@g\nTo: a@b,\n a@b\n\nx\r\ry\n", "z@y a@b",
     "Date: d\r\nMessage-Id: m\r\nFrom: f@g\r\nTo: a@b,\r\n a@b\r\n\r\nx\r\n\r\ny\r\n"},
};

static void test_messages(void **state)
{
    char one[] = "z@y", *rcpts[] = {one};
    const struct sendmail_args a = {.from_header = true, .recipients = rcpts, .n_recipients = 1};
    const struct sendmail_origin o = {.mail_name = PR_SLICE_LIT("Postfix"),
                                      .hostname = PR_SLICE_LIT("h.example"), .domain = PR_SLICE_LIT("h.example"), .user = PR_SLICE_LIT("joe"),
                                      .full_name = PR_SLICE_LIT("Joe"), .uid = 7, .id = PR_SLICE_LIT("i")};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(messages); i++) {
        struct sendmail_message m;
        struct pr_buf error = {NULL, 0, 0}, got = {NULL, 0, 0};
        assert_int_equal(cli_sendmail_make(&a, &o, pr_slice_str(messages[i].input), &m, &error), 0);
        for (size_t k = 0; k < m.n_rcpts; k++)
            pr_buf_printf(&got, "%s%s", k > 0 ? " " : "", m.rcpts[k]);
        assert_string_equal(pr_buf_cstr(&got), messages[i].rcpts);
        assert_true(pr_slice_starts(pr_buf_slice(&m.content), PR_SLICE_LIT(OWN)));
        assert_string_equal(pr_buf_cstr(&m.content) + sizeof OWN - 1, messages[i].content);
        assert_string_equal(m.sender, "joe@h.example");
        cli_sendmail_message_fini(&m);
        pr_buf_fini(&error);
        pr_buf_fini(&got);
    }
}

static const struct {
    const char *given, *sender, *from; /* sender NULL: refused */
} senders[] = {
    {"a@b", "a@b", "From: Joe <a@b>\r\n"},
    {"Shop <a@b>", "a@b", "From: Joe <a@b>\r\n"},
    {"\"Shop, Inc.\" <a@b>", "a@b", "From: Joe <a@b>\r\n"},
    {"a@b (Shop)", "a@b", "From: Joe <a@b>\r\n"},
    {"", "", "From: MAILER-DAEMON@h.example\r\n"},
    {"<>", "", "From: MAILER-DAEMON@h.example\r\n"},
    {"a@b, c@d", NULL, NULL},
    {"a@b c@d", NULL, NULL},
    {"\"a@b", NULL, NULL},
};

static void test_senders(void **state)
{
    char one[] = "z@y", *rcpts[] = {one};
    const struct sendmail_origin o = {.mail_name = PR_SLICE_LIT("Postfix"),
                                      .hostname = PR_SLICE_LIT("h.example"), .domain = PR_SLICE_LIT("h.example"), .user = PR_SLICE_LIT("joe"),
                                      .full_name = PR_SLICE_LIT("Joe"), .uid = 7, .id = PR_SLICE_LIT("i")};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(senders); i++) {
        const struct sendmail_args a = {.sender = senders[i].given, .recipients = rcpts, .n_recipients = 1};
        struct sendmail_message m;
        struct pr_buf error = {NULL, 0, 0};
        int code = cli_sendmail_make(&a, &o, PR_SLICE_LIT("Subject: x\n\nx\n"), &m, &error);
        assert_int_equal(code, senders[i].sender == NULL ? EX_USAGE : 0);
        if (code == 0) {
            assert_string_equal(m.sender, senders[i].sender);
            assert_non_null(strstr(pr_buf_cstr(&m.content), senders[i].from));
            cli_sendmail_message_fini(&m);
        }
        pr_buf_fini(&error);
    }
}

static void test_what_is_wrong(void **state)
{
    static const struct {
        const char *to, *said;
    } rows[] = {
        {"a@b\xc2\xa0.c", "to: \"a@b\xc2\xa0.c\", character 4: U+00A0 (no-break space)"},
        {"a@", "to: \"a@\" is not an address"},
        {"<a@b", "to: a quote, comment or bracket is not closed"},
    };
    const struct sendmail_args a = {.from_header = true};
    const struct sendmail_origin o = {.mail_name = PR_SLICE_LIT("Postfix"),
                                      .hostname = PR_SLICE_LIT("h.example"), .domain = PR_SLICE_LIT("h.example"), .user = PR_SLICE_LIT("joe"),
                                      .id = PR_SLICE_LIT("i")};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct sendmail_message m;
        struct pr_buf error = {0}, text = {0};
        pr_buf_printf(&text, "To: %s\n\nx\n", rows[i].to);
        assert_int_equal(cli_sendmail_make(&a, &o, pr_buf_slice(&text), &m, &error), EX_DATAERR);
        assert_non_null(strstr(pr_buf_cstr(&error), rows[i].said));
        pr_buf_fini(&error);
        pr_buf_fini(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_arguments), cmocka_unit_test(test_messages), cmocka_unit_test(test_senders),
                                       cmocka_unit_test(test_what_is_wrong)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
