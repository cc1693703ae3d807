/* Postfix's mail log: each event as Postfix writes it, and no peer's text that could forge a line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/log_postfix.h"

#define END {.type = PR_LOG_END}

static const char *write(struct pr_buf *b, const char *program, enum pr_log_level level, const char *event,
                         const struct pr_log_field *fields)
{
    const struct pr_log_postfix head = {PR_SLICE_LIT("T"), "box", program, 7};
    pr_buf_clear(b);
    pr_log_postfix(b, &head, level, event, fields);
    return pr_buf_cstr(b);
}

static void test_accepted(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    const struct pr_log_field f[] = {PR_S("id", "0A"),    PR_S("client", "192.0.2.1"), PR_S("from", "a@b"),
                                     PR_U("rcpts", 2),    PR_U("size", 99),            PR_S("login", "ann"), END};
    assert_string_equal(write(&b, "postrider-ingress", PR_LOG_INFO, "accepted", f),
                        "T box postfix/smtpd[7]: 0A: client=unknown[192.0.2.1], sasl_username=ann\n"
                        "T box postfix/qmgr[7]: 0A: from=<a@b>, size=99, nrcpt=2 (queue active)\n");
    pr_buf_fini(&b);
}

static void test_rejected(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    const struct pr_log_field f[] = {PR_S("client", "192.0.2.1"), PR_S("helo", "h"), PR_S("stage", "rcpt"), PR_S("reason", "relay"),
                                     PR_U("code", 550),           PR_S("status", "5.7.1"), PR_S("text", "Relaying denied"),
                                     PR_S("from", "a@b"),         PR_S("subject", "c@d\nT box postfix/smtp[7]: forged"), END};
    assert_string_equal(write(&b, "postrider-ingress", PR_LOG_INFO, "rejected", f),
                        "T box postfix/smtpd[7]: NOQUEUE: reject: RCPT from unknown[192.0.2.1]: 550 5.7.1 "
                        "<c@d?T?box?postfix/smtp[7]:?forged>: Relay access denied; from=<a@b> to=<c@d?T?box?postfix/smtp[7]:?forged> "
                        "proto=ESMTP helo=<h>\n");
    pr_buf_fini(&b);
}

static void test_delivery(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    struct pr_log_field f[] = {PR_S("id", "0A"),          PR_S("rcpt", "c@d"),     PR_S("remote", "mx.d [192.0.2.2]:25"),
                               PR_S("status", "delivered"), PR_U("code", 250),     PR_S("enh", "2.0.0"),
                               PR_U("delay_ms", 1230),    PR_U("attempt_ms", 200), PR_S("reply", "250 Ok"), END};
    assert_string_equal(write(&b, "postrider-deliverer", PR_LOG_INFO, "delivery", f),
                        "T box postfix/smtp[7]: 0A: to=<c@d>, relay=mx.d[192.0.2.2]:25, delay=1.23, delays=0/1.03/0/0.20, "
                        "dsn=2.0.0, status=sent (250 Ok)\n");
    f[2] = PR_S("remote", "");
    f[3] = PR_S("status", "aborted");
    f[4] = PR_U("code", 0);
    f[5] = PR_S("enh", "4.4.1");
    f[8] = PR_S("reply", "no route");
    assert_string_equal(write(&b, "postrider-deliverer", PR_LOG_INFO, "delivery", f),
                        "T box postfix/smtp[7]: 0A: to=<c@d>, relay=none, delay=1.23, delays=0/1.03/0/0.20, dsn=4.4.1, "
                        "status=deferred (no route)\n");
    pr_buf_fini(&b);
}

static void test_others(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    const struct pr_log_field f[] = {PR_U("shards", 2), END};
    assert_string_equal(write(&b, "postrider-scheduler", PR_LOG_WARN, "serving", f),
                        "T box postfix/qmgr[7]: warning: serving shards=2\n");
    const struct pr_log_field g[] = {PR_S("client", "192.0.2.1"), PR_S("from", "x[192.0.2.9]: client=y"), END};
    assert_string_equal(write(&b, "postrider-ingress", PR_LOG_WARN, "odd", g),
                        "T box postfix/smtpd[7]: warning: odd client=192.0.2.1 from=\"x(192.0.2.9): client?y\"\n");
    pr_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_accepted), cmocka_unit_test(test_rejected),
                                       cmocka_unit_test(test_delivery), cmocka_unit_test(test_others)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
