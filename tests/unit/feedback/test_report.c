/* reports.txt: what comes back, with its kind, its recipients and their classes. Each mail is also read with LF as line end, and cut
 * off at many places. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/delivery/feedback/report.h"
#include "common/base/base64.h"
#include "common/mail/mime/header.h"
#include "common/delivery/replies/failure.h"
#include "common/delivery/replies/replies.h"

#define OUR_ID "00112233445566778899aabbccddeeff"

static const char *const kind_names[PR_REPORT_KIND_NR] = {"other", "failure", "delay", "success", "complaint", "auto_reply"};

static void add_header(struct pr_buf *out)
{
    struct mail_received ours = {.helo = PR_SLICE_LIT("shop"), .client_address = PR_SLICE_LIT("192.0.2.2"),
                                 .by = PR_SLICE_LIT("out.src.example"), .with = PR_SLICE_LIT("ESMTPS"),
                                 .tls = PR_SLICE_LIT("TLSv1.3 with cipher X"), .id = PR_SLICE_LIT(OUR_ID)};
    pr_buf_str(out, "Return-Path: <bounce-7@src.example>\r\nReceived: from out.src.example by mx.campus.example with ESMTP id 4Zx1;\r\n"
                    "\tFri, 25 Dec 2026 10:00:00 +0100\r\n");
    pr_mail_received_format(&ours, out);
    pr_buf_str(out, "From: news@src.example\r\nTo: anna@campus.example\r\nSubject: Winter sale\r\nMessage-ID:\r\n <m1@src.example>\r\n"
                    "X-Campaign: winter\r\n");
}

static void add_quoted(struct pr_buf *out)
{
    struct pr_buf header = {0};
    add_header(&header);
    for (struct pr_slice rest = pr_buf_slice(&header); rest.len > 0;) {
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        pr_buf_printf(out, "> %.*s\n", PR_SLICE_ARG(line));
    }
    pr_buf_fini(&header);
}

static void encode_from(struct pr_buf *mail, size_t start)
{
    struct pr_buf coded = {0};
    pr_mail_base64_encode(pr_slice_from(pr_buf_slice(mail), start), &coded);
    mail->len = start;
    for (size_t i = 0; i < coded.len; i += 76)
        pr_buf_printf(mail, "%.*s\r\n", (int)PR_MIN(coded.len - i, (size_t)76), coded.ptr + i);
    pr_buf_fini(&coded);
}

static void expand(struct pr_slice line, struct pr_buf *mail, size_t *coded_from)
{
    if (pr_slice_eq_str(line, "@HEADER") || pr_slice_eq_str(line, "@ORIGINAL")) {
        add_header(mail);
        if (pr_slice_eq_str(line, "@ORIGINAL"))
            pr_buf_str(mail, "\r\nzed@src.example says:\r\n550 5.1.1 prices are blocked while I am out of office\r\n");
    } else if (pr_slice_eq_str(line, "@QUOTED")) {
        add_quoted(mail);
    } else if (pr_slice_eq_str(line, "@REPORT")) {
        pr_buf_str(mail, "Content-Type: multipart/report; report-type=delivery-status;\r\n\tboundary=\"B\"\r\n");
    } else if (pr_slice_eq_str(line, "@MIXED")) {
        pr_buf_str(mail, "Content-Type: multipart/mixed; boundary=B\r\n");
    } else if (pr_slice_eq_str(line, "@BASE64")) {
        *coded_from = mail->len;
    } else if (pr_slice_eq_str(line, "@END")) {
        encode_from(mail, *coded_from);
    } else {
        pr_buf_printf(mail, "%.*s\r\n", PR_SLICE_ARG(line));
    }
}

static const char *identified_by(const struct pr_report *r)
{
    bool whole = pr_slice_find_slice(r->header, PR_SLICE_LIT(OUR_ID)) != SIZE_MAX &&
                 pr_slice_eq_str(r->return_path, "bounce-7@src.example") && pr_slice_eq_str(pr_report_original_field(r, "x-campaign"), "winter");
    return whole ? "header" : "none";
}

static bool reads_as(const struct pr_replies *rules, struct pr_slice label, struct pr_slice mail)
{
    struct pr_slice want, name = pr_slice_cut(label, '|', &want);
    bool null_sender = pr_slice_eq_str(pr_slice_trim(pr_slice_cut(want, '|', &want)), "null");
    struct pr_report r;
    struct pr_buf got = {0};
    pr_report_read(mail, null_sender, &r);
    pr_buf_printf(&got, " %s | %s |", kind_names[r.kind], identified_by(&r));
    for (const struct pr_report_rcpt *p = r.rcpts; p != NULL && p < r.rcpts + r.n_rcpts; p++) {
        pr_buf_printf(&got, " %.*s", PR_SLICE_ARG(p->original.len > 0 ? p->original : p->address));
        if (p->original.len > 0 && pr_slice_find(want, '>') != SIZE_MAX)
            pr_buf_printf(&got, ">%.*s", PR_SLICE_ARG(p->address));
        pr_buf_printf(&got, "=%s", pr_failure_names[pr_failure_of(rules, p->remote, p->code, p->enhanced, p->diagnostic)]);
    }
    bool same = pr_slice_eq(pr_buf_slice(&got), want);
    if (!same)
        print_message("%.*s:%s\n    instead of%.*s\n    %.*s\n", PR_SLICE_ARG(name), pr_buf_cstr(&got), PR_SLICE_ARG(want),
                      PR_SLICE_ARG(r.n_rcpts > 0 ? r.rcpts[0].diagnostic : r.subject));
    pr_buf_fini(&got);
    pr_report_fini(&r);
    return same;
}

static bool holds(const struct pr_replies *rules, struct pr_slice label, struct pr_buf *mail)
{
    bool right = reads_as(rules, label, pr_buf_slice(mail));
    for (size_t n = 0; n < mail->len; n += 41) {
        struct pr_report r;
        char *cut = pr_memdup(mail->ptr, n + 1);
        pr_report_read(pr_slice(cut, n + 1), true, &r);
        pr_free(cut);
        assert_true((r.kind == PR_REPORT_OTHER) == (r.n_rcpts == 0));
        pr_report_fini(&r);
    }
    size_t n = 0;
    for (size_t i = 0; i < mail->len; i++)
        if (mail->ptr[i] != '\r')
            mail->ptr[n++] = mail->ptr[i];
    return right && reads_as(rules, label, pr_slice(mail->ptr, n));
}

static void on_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text)
{
    (void)data;
    (void)rule;
    (void)file;
    fail_msg("%s", text);
}

static void test_forms(void **state)
{
    struct pr_config *c;
    struct pr_buf label = {0}, mail = {0};
    size_t coded_from = 0;
    unsigned n = 0, wrong = 0;
    char line[1000];
    (void)state;
    assert_int_equal(pr_config_parse(PR_SLICE_LIT("hostname: mail.example.org"), NULL, &c, NULL), 0);
    struct pr_replies *rules = pr_replies_new(c, on_fault, NULL);
    FILE *f = fopen(TEST_SOURCE_DIR "/unit/feedback/reports.txt", "re");
    assert_non_null(f);
    for (bool more = true; more;) {
        more = fgets(line, sizeof line, f) != NULL;
        struct pr_slice l = more ? pr_slice(line, strcspn(line, "\n")) : PR_SLICE_LIT("=== ");
        if (!pr_slice_starts(l, PR_SLICE_LIT("=== "))) {
            expand(l, &mail, &coded_from);
            continue;
        }
        n += label.len > 0;
        wrong += label.len > 0 && !holds(rules, pr_buf_slice(&label), &mail);
        label.len = mail.len = 0;
        pr_buf_add(&label, pr_slice_from(l, 4));
        pr_buf_str(&mail, "To: bounce-7@src.example\r\n");
    }
    (void)fclose(f);
    pr_buf_fini(&label);
    pr_buf_fini(&mail);
    pr_replies_free(rules);
    pr_config_unref(c);
    print_message("%u mails, %u wrong\n", n, wrong);
    assert_true(n >= 90);
    assert_int_equal(wrong, 0);
}

#define assert_text(slice, text) assert_true(pr_slice_eq_str(slice, text))

static void test_fields(void **state)
{
    struct pr_report r;
    (void)state;
    pr_report_read(PR_SLICE_LIT("Content-Type: message/delivery-status\n\nOriginal-Envelope-Id: order 7\n\n"
                                "Final-Recipient: rfc822; <\"a b\"@x.example>\nAction: delayed\nStatus: 4.0.0\nRemote-MTA: dns; mx.x.example\n"
                                "Diagnostic-Code: smtp; 452-4.2.2 voll\x01\n\tf\xfcr heute\n"
                                "Final-Recipient: rfc822; c@x.example\nAction: failed\nStatus: 5.1.1\n"),
                   true, &r);
    assert_int_equal(r.kind, PR_REPORT_FAILURE);
    assert_int_equal(r.n_rcpts, 2);
    assert_text(r.rcpts[0].address, "\"a b\"@x.example");
    assert_int_equal(r.rcpts[0].action, PR_REPORT_DELAYED);
    assert_int_equal(r.rcpts[0].code, 452);
    assert_text(r.rcpts[0].enhanced, "4.2.2");
    assert_text(r.rcpts[0].diagnostic, "452-4.2.2 voll für heute");
    assert_text(r.rcpts[0].remote, "mx.x.example");
    pr_report_fini(&r);
    pr_report_read(PR_SLICE_LIT("Content-Type: message/feedback-report\n\nFeedback-Type: Opt-Out\nOriginal-Mail-From: <b@x.example>\n"), false, &r);
    assert_int_equal(r.kind, PR_REPORT_COMPLAINT);
    assert_text(r.feedback_type, "opt-out");
    assert_text(r.mail_from, "b@x.example");
    pr_report_fini(&r);
}

/* Shapes that would make a careless reader quadratic. */
static void test_large(void **state)
{
    static const char *const heads[] = {"From: mailer-daemon@x\nSubject: failure notice\n\n", "From: postmaster@x\nContent-Type: text/html\n\n",
                                        "Content-Type: message/delivery-status\n\n", "Content-Type: multipart/mixed; boundary=B\n\n", "Subject: "};
    static const char *const fills[] = {"a", "@", "<", " ", "\n", "5.1.1\n", "a%u@x\n", "host ", "subject:", "Final-Recipient: a%u@x\nAction: failed\n",
                                        "--B\nContent-Type: multipart/mixed; boundary=B\n\n"};
    struct pr_buf mail = {0};
    (void)state;
    for (size_t h = 0; h < PR_ARRAY_LEN(heads); h++)
        for (size_t f = 0; f < PR_ARRAY_LEN(fills); f++) {
            struct pr_report r;
            struct pr_slice after, before = pr_slice_cut(pr_slice_str(fills[f]), '%', &after);
            pr_buf_clear(&mail);
            pr_buf_str(&mail, heads[h]);
            for (uint64_t i = 0; mail.len < PR_REPORT_READ_MAX + 1000; i++) {
                pr_buf_add(&mail, before);
                if (after.len > 0)
                    pr_buf_printf(&mail, "%u%s", (unsigned)i, after.ptr + 1);
            }
            pr_report_read(pr_buf_slice(&mail), true, &r);
            assert_true(r.n_rcpts <= PR_REPORT_RCPTS_MAX);
            assert_true(r.arena.size_bytes <= 4 * PR_REPORT_READ_MAX);
            pr_report_fini(&r);
        }
    pr_buf_fini(&mail);
}

/* Each line costs time, so only so many are read. */
static void test_many_lines(void **state)
{
    struct pr_buf mail = {0};
    struct pr_report r;
    (void)state;
    pr_buf_str(&mail, "Content-Type: message/delivery-status\n\n");
    for (unsigned i = 1; i <= 6000; i++)
        pr_buf_str(&mail, i % 4000 == 2000 ? "Final-Recipient: a@x.example\nAction: failed\n" : "\n");
    pr_report_read(pr_buf_slice(&mail), true, &r);
    assert_int_equal(r.n_rcpts, 1);
    pr_report_fini(&r);
    pr_buf_fini(&mail);
}

static void test_a_reason_for_each_of_many(void **state)
{
    struct pr_buf mail = {0};
    struct pr_report r;
    (void)state;
    pr_buf_str(&mail, "From: mailer-daemon@x.example\nSubject: failure notice\n\n");
    for (unsigned i = 0; i < PR_REPORT_RCPTS_MAX; i++)
        pr_buf_printf(&mail, "<a%u@x.example>:\nThe host said:\n%u Not today\n\n", i, 550 + i % 5);
    pr_report_read(pr_buf_slice(&mail), true, &r);
    assert_int_equal(r.n_rcpts, PR_REPORT_RCPTS_MAX);
    for (size_t i = 0; i < r.n_rcpts; i++)
        assert_int_equal(r.rcpts[i].code, 550 + i % 5);
    pr_report_fini(&r);
    pr_buf_fini(&mail);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_forms), cmocka_unit_test(test_fields), cmocka_unit_test(test_large),
                                       cmocka_unit_test(test_many_lines), cmocka_unit_test(test_a_reason_for_each_of_many)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
