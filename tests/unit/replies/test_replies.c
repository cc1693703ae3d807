/* The shipped rules over replies in the forms that providers write, and rules of the configuration. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/delivery/replies/replies.h"
#include "common/delivery/replies/treatment.h"

struct faults {
    unsigned n;
    char last[300];
};

static void on_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text)
{
    struct faults *f = data;
    f->n++;
    (void)snprintf(f->last, sizeof f->last, "%s %s: %s", rule == NULL ? "" : rule->name, file == NULL ? "" : file, text);
}

static struct pr_replies *rules_of(const char *yaml, struct faults *f)
{
    struct pr_config *c;
    assert_int_equal(pr_config_parse(pr_slice_str(yaml), NULL, &c, NULL), 0);
    struct pr_replies *r = pr_replies_new(c, on_fault, f);
    pr_config_unref(c);
    return r;
}

static const char *rule_for(const struct pr_replies *r, const char *host, const char *reply)
{
    struct pr_slice text;
    uint16_t code;
    assert_true(pr_reply_parse(pr_slice_str(reply), &code, &text));
    const struct pr_conf_reply *rule = pr_replies_find(r, pr_slice_str(host), code, text, NULL);
    return rule == NULL ? "" : rule->name;
}

static void test_shipped(void **state)
{
    /* "": no rule, so code and status decide as for any host. */
    static const struct {
        const char *reply, *rule;
    } cases[] = {
        {"421 4.7.28 Gmail has detected an unusual rate of email. Mail is limited for now. a1-2 - gsmtp", "gmail-rate"},
        {"421 4.7.28 [192.0.2.7      15] an unusual rate of\n4.7.28 unsolicited mail comes from your IP\n4.7.28 address. - gsmtp", "gmail-rate"},
        {"421 4.7.28 too much unsolicited email from your IP Netblock [192.0.2.0 19] - gsmtp", "gmail-rate"},
        {"421 4.7.28 an unusual rate of unsolicited mail from your\n4.7.28 DKIM domain [example.org   35]. - gsmtp", "gmail-domain-rate"},
        {"421 4.7.28 an unusual rate of unsolicited mail from your SPF\n4.7.28 domain [example.org 36]. - gsmtp", "gmail-domain-rate"},
        {"421 4.7.28 many mails with one of your URL domains - gsmtp", "gmail-content-rate"},
        {"421 4.7.28 more messages than allowed with the same Message-ID: - gsmtp", "gmail-message-rate"},
        {"421 4.7.26 This email is unauthenticated: SPF [example.org] did not pass - gsmtp", "gmail-authentication"},
        {"550 5.7.26 Your email has been blocked because the sender is unauthenticated - gsmtp", "gmail-authentication"},
        {"421 5.7.32 From: is not aligned with SPF or DKIM - gsmtp", "gmail-authentication"},
        {"421 4.7.40 the sending domain has no DMARC record - gsmtp", "gmail-authentication"},
        {"450 4.2.1 The user you are trying to contact is receiving email too quickly - gsmtp", "gmail-recipient-rate"},
        {"550 5.2.1 The user is receiving mail at a rate that prevents more - gsmtp", "gmail-recipient-rate"},
        {"550 5.2.1 The email account that you tried to reach is inactive - gsmtp", ""},
        {"550 5.1.1 The email account that you tried to reach does not exist - gsmtp", ""},
        {"552 5.2.2 The recipient's inbox is out of storage space and inactive - gsmtp", ""},
        {"550 5.7.1 very low reputation of the sending IP address - gsmtp", "gmail-source-reputation"},
        {"550 5.7.1 very low reputation of the sending domain - gsmtp", "gmail-domain-reputation"},
        {"550 5.7.1 This message is not RFC 5322 compliant: there are two From: fields - gsmtp", ""},
        {"550 5.7.25 The sending IP address does not have a PTR record - gsmtp", "gmail-ptr"},
        {"451 4.7.650 The mail server [192.0.2.7] is limited because of its reputation [AM0EUR02]", "microsoft-throttled"},
        {"451 4.7.500 Server busy. Please try again later from [192.0.2.7]. (S77719)", "microsoft-throttled"},
        {"421 RP-002 (SNT004) over the limit on this connection", "microsoft-rate"},
        {"550 5.7.1 messages from [192.0.2.7] were not sent (S3140). [DB5EUR01]", "microsoft-blocked"},
        {"550 SC-004 (COL004-MC1F14) mail from your address brings complaints", "microsoft-blocked"},
        {"550 DY-001 (SNT004) we do not take mail from dynamic addresses", "microsoft-blocked"},
        {"550 5.7.606 Access denied, banned sending IP [192.0.2.7]", "microsoft-blocked"},
        {"550 5.7.515 Access denied, sending domain [example.org] lacks authentication", "microsoft-authentication"},
        {"550 5.5.0 Requested action not taken: mailbox unavailable (S2017062302).", ""},
        {"550 5.4.1 Recipient address rejected: Access denied. [DB5EUR01]", ""},
        {"421 4.7.0 [TSS04] Messages from 192.0.2.7 temporarily deferred - 4.16.55.1", "yahoo-deferred"},
        {"421 [IPTS04] Messages from 192.0.2.7 temporarily deferred", "yahoo-deferred"},
        {"421 4.7.1 [TS03] All messages from 192.0.2.7 will be permanently deferred", "yahoo-deferred"},
        {"553 5.7.1 [BL23] Connections not accepted from 192.0.2.7", "yahoo-blocked"},
        {"554 delivery error: dd This user doesn't have a yahoo.com account (x@yahoo.com) [0]", ""},
        {"451 mta4.example Resources temporarily not available - Please try again later [#4.16.5].", "yahoo-busy"},
        {"421 4.7.1 Messages to x@icloud.com deferred due to excessive volume.", "apple-recipient-rate"},
        {"550 5.7.1 [HM08] Message rejected due to local policy.", "apple-policy"},
        {"554 5.7.1 Service unavailable; Client host [192.0.2.7] blocked using zen.spamhaus.org", "blocklist"},
        {"550 5.7.1 Rejected: 192.0.2.7 listed at bl.spamcop.net", "blocklist"},
        {"554 5.7.1 a link in your message is in the Spamhaus DBL, see https://www.spamhaus.org/dbl/", ""},
        {"550 5.1.1 <blocklist@example.com>: user unknown", ""},
        {"450 4.7.1 Greylisted, try again in 300 seconds", ""},
    };
    struct faults f = {0};
    struct pr_replies *r = rules_of("hostname: mail.example.org", &f);
    assert_int_equal(f.n, 0); /* each rule matches its own sample */
    assert_true(pr_replies_count(r) >= 15);
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++)
        if (strcmp(rule_for(r, "mx.example.com", cases[i].reply), cases[i].rule) != 0)
            fail_msg("%s: \"%s\" instead of \"%s\"", cases[i].reply, rule_for(r, "mx.example.com", cases[i].reply), cases[i].rule);
    pr_replies_free(r);
    (void)state;
}

static void test_own_rules_come_first(void **state)
{
    struct faults f = {0};
    struct pr_replies *r = rules_of("replies:\n"
                                    "  - {name: ours, host: .example.com, match: 'try tomorrow', about: site, then: wait, for: 1d, "
                                    "sample: '450 Try tomorrow'}\n"
                                    "  - {name: gmail-rate, match: '^421 4\\.7\\.28 ', about: site, then: retry, sample: '421 4.7.28 x'}\n"
                                    "  - {name: odd, match: 'x', about: message, then: wait, sample: '450 x'}\n"
                                    "  - {name: old, match: 'gone', about: site, then: retry, sample: '450 something else'}\n",
                                    &f);
    assert_string_equal(rule_for(r, "mx.example.com", "550 5.0.0 TRY   tomorrow"), "ours");
    assert_string_equal(rule_for(r, "example.com", "550 5.0.0 try tomorrow"), "");
    assert_string_equal(rule_for(r, "mx.example.org", "550 5.0.0 try tomorrow"), "");
    struct pr_slice text = PR_SLICE_LIT("4.7.28 an unusual rate");
    assert_int_equal(pr_replies_find(r, PR_SLICE_LIT("mx"), 421, text, NULL)->about, PR_ABOUT_SITE);
    assert_int_equal(f.n, 2);
    assert_non_null(strstr(f.last, "old : "));
    assert_string_equal(rule_for(r, "mx", "450 gone"), "");
    pr_replies_free(r);
    (void)state;
}

static void test_other_file(void **state)
{
    char path[] = "/tmp/repliesXXXXXX", yaml[100];
    static const char text[] = "\xef\xbb\xbfreplies:\r\n  - name: only\r\n    match: 'no'\r\n    about: message\r\n    then: bounce\r\n"
                               "    sample: '450 no'\r\n";
    struct faults f = {0};
    int fd = mkstemp(path);
    assert_int_equal(write(fd, text, sizeof text - 1), sizeof text - 1);
    (void)close(fd);
    (void)snprintf(yaml, sizeof yaml, "reply_file: %s", path);
    struct pr_replies *r = rules_of(yaml, &f);
    assert_int_equal(pr_replies_count(r), 1);
    assert_string_equal(rule_for(r, "mx", "421 4.7.28 rate"), "");
    pr_replies_free(r);
    (void)unlink(path);
    r = rules_of(yaml, &f); /* the file is gone: the shipped rules serve */
    assert_int_equal(f.n, 1);
    assert_string_equal(rule_for(r, "mx", "421 4.7.28 rate"), "gmail-rate");
    pr_replies_free(r);
    (void)state;
}

/* A host that writes much must not keep other mail waiting. */
static void test_long_reply(void **state)
{
    struct faults f = {0};
    struct pr_replies *r = rules_of("replies:\n  - {name: end, match: 'the end', about: site, then: retry, sample: '450 the end'}\n", &f);
    char reply[4000];
    memset(reply, 'x', sizeof reply);
    memcpy(reply, "450 ", 4);
    memcpy(reply + 1900, " the end", 9);
    assert_string_equal(rule_for(r, "mx", reply), "end");
    memset(reply + 1900, 'x', 9);
    memcpy(reply + 3900, " the end", 9);
    assert_string_equal(rule_for(r, "mx", reply), "");
    pr_replies_free(r);
    (void)state;
}

static void test_parse(void **state)
{
    static const char *const bad[] = {"", "45", "4500 x", "abc d", "450x"};
    struct pr_slice text;
    uint16_t code;
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++)
        assert_false(pr_reply_parse(pr_slice_str(bad[i]), &code, &text));
    assert_true(pr_reply_parse(PR_SLICE_LIT("450"), &code, &text));
    assert_int_equal(text.len, 0);
    (void)state;
}

static void test_named_domain(void **state)
{
    static const char yaml[] = "replies:\n"
                               "  - {name: plain, match: 'bad mail', about: sender, then: wait, sample: \"550 bad mail\"}\n";
    struct faults f = {0};
    struct pr_replies *r = rules_of(yaml, &f);
    struct pr_buf out = {0};
    struct pr_slice text = PR_SLICE_LIT("4.7.28 an unusual rate of unsolicited mail from your\n4.7.28 DKIM domain [Example.ORG   35]. - gsmtp");
    (void)state;
    const struct pr_conf_reply *rule = pr_replies_find(r, PR_SLICE_LIT("mx"), 421, text, NULL);
    pr_replies_domain(r, rule, 421, text, &out);
    assert_string_equal(pr_buf_cstr(&out), "example.org");
    pr_buf_clear(&out);
    text = PR_SLICE_LIT("4.7.28 an unusual rate of mail from your DKIM domain");
    pr_replies_domain(r, pr_replies_find(r, PR_SLICE_LIT("mx"), 421, text, NULL), 421, text, &out);
    text = PR_SLICE_LIT("bad mail");
    pr_replies_domain(r, pr_replies_find(r, PR_SLICE_LIT("mx"), 550, text, NULL), 550, text, &out);
    assert_int_equal(out.len, 0);
    pr_buf_fini(&out);
    pr_replies_free(r);
}

static void test_causes(void **state)
{
    static const struct {
        const char *reply;
        enum refusal_cause cause;
    } rows[] = {
        {"451 Temporary local problem - please try later", REFUSAL_UNKNOWN},
        {"452 4.2.2 Mailbox full", REFUSAL_MESSAGE},
        {"450 4.2.1 mailbox busy", REFUSAL_MESSAGE},
        {"450 4.2.0 Greylisted, slow down", REFUSAL_MESSAGE},
        {"421 too many messages in this connection", REFUSAL_MESSAGE},
        {"450 4.7.1 Error: too many recipients from 192.0.2.1", REFUSAL_VOLUME},
        {"451 4.7.500 Server busy", REFUSAL_VOLUME},
        {"451 4.2.0 Throttled", REFUSAL_VOLUME},
        {"421 4.7.0 mx Error: too many connections from 192.0.2.1", REFUSAL_CONNECTIONS},
        {"554 5.7.1 Too many connections from your host", REFUSAL_CONNECTIONS},
        {"550 5.7.25 The IP address does not have a PTR record", REFUSAL_ADDRESS},
        {"421 4.7.28 an unusual rate of mail from your DKIM domain", REFUSAL_RULE},
        {"421 too many connections tonight", REFUSAL_RULE},
    };
    struct faults f = {0};
    struct pr_replies *r =
        rules_of("replies: [{name: late, match: tonight, about: site, then: wait, sample: '421 tonight'}]", &f);
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_refusal x = {MAIL_STAGE_RCPT, .remote = PR_SLICE_LIT("mx"), .reply = pr_slice_str(rows[i].reply)};
        struct pr_slice text;
        if (!pr_reply_parse(x.reply, &x.code, &text) || pr_refusal_cause(r, &x) != rows[i].cause)
            fail_msg("%s: %d", rows[i].reply, (int)pr_refusal_cause(r, &x));
    }
    pr_replies_free(r);
}

static struct pr_refusal refusal_of(enum mail_stage stage, const char *reply)
{
    struct pr_refusal r = {stage, .reply = pr_slice_str(reply), .recipient = PR_SLICE_LIT("ann@a.example")};
    struct pr_slice text;
    assert_true(pr_reply_parse(r.reply, &r.code, &text));
    r.enhanced = text.ptr[0] == '5' ? pr_slice_head(text, 5) : pr_slice_str(pr_mail_classify(stage, r.code, text).enhanced);
    return r;
}

static void test_each_sample_reaches_its_rule(void **state)
{
    struct faults f = {0};
    struct pr_replies *r = rules_of("hostname: mail.example.org", &f);
    const char *file;
    (void)state;
    for (size_t i = 0; i < pr_replies_count(r); i++) {
        const struct pr_conf_reply *rule = pr_replies_at(r, i, &file);
        assert_string_equal(rule_for(r, "mx.icloud.com", rule->sample), rule->name);
    }
    const struct pr_refusal cleartext =
        refusal_of(MAIL_STAGE_BODY, "550 5.7.29 This message was blocked because it wasn't sent over a TLS connection. Gmail "
                                    "requires all bulk email senders to use TLS/SSL for SMTP connections. - gsmtp");
    assert_int_equal(pr_refusal_class(r, &cleartext), PR_FAILURE_TLS);
    pr_replies_free(r);
}

static void test_what_a_refusal_is_about(void **state)
{
    static const struct {
        const char *reply;
        enum mail_stage stage;
        bool about_mail, usual_at_relay;
    } rows[] = {
        {"550 5.1.1 User unknown", MAIL_STAGE_RCPT, true, true},
        {"550 5.1.1 User unknown", MAIL_STAGE_BODY, true, true},
        {"552 5.3.4 Message too big", MAIL_STAGE_MAIL, true, true},
        {"554 5.7.1 Virus found", MAIL_STAGE_BODY, true, true},
        {"552 5.2.2 Mailbox full", MAIL_STAGE_RCPT, true, false},
        {"550 No", MAIL_STAGE_RCPT, true, false},
        {"554 5.7.1 Relay access denied", MAIL_STAGE_RCPT, true, false},
        {"554 5.7.1 <ann@a.example>: Recipient address rejected: Access denied", MAIL_STAGE_RCPT, true, false},
        {"554 This account has been disabled", MAIL_STAGE_BODY, true, false},
        {"521 No mail here", MAIL_STAGE_GREETING, true, false},
        {"550 No", MAIL_STAGE_MAIL, false, false},
        {"554 5.7.1 <app@b.example>: Sender address rejected: Access denied", MAIL_STAGE_RCPT, false, false},
        {"554 Message rejected: Email address is not verified: app@b.example", MAIL_STAGE_BODY, false, false},
    };
    struct pr_replies *rules = rules_of("hostname: mail.example.org", &(struct faults){0});
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        const struct pr_refusal r = refusal_of(rows[i].stage, rows[i].reply);
        const struct refusal_facts f = pr_refusal_read(rules, &r);
        if (f.about_mail != rows[i].about_mail || f.usual_at_relay != rows[i].usual_at_relay)
            fail_msg("%s", rows[i].reply);
    }
    pr_replies_free(rules);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_causes),
        cmocka_unit_test(test_shipped),
        cmocka_unit_test(test_each_sample_reaches_its_rule),
        cmocka_unit_test(test_what_a_refusal_is_about),
        cmocka_unit_test(test_own_rules_come_first),
        cmocka_unit_test(test_other_file),
        cmocka_unit_test(test_long_reply),
        cmocka_unit_test(test_named_domain), cmocka_unit_test(test_parse),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
