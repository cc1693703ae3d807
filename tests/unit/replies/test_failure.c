/* Classes of failure. The labels here and the headings of replies.txt are model-labelled. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/mail/smtp/classify.h"
#include "common/mail/reply.h"
#include "common/delivery/replies/failure.h"
#include "common/delivery/replies/replies.h"

static void on_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text)
{
    (void)data;
    (void)rule;
    (void)file;
    fail_msg("%s", text);
}

static struct pr_replies *rules_of(const char *yaml)
{
    struct pr_config *c;
    assert_int_equal(pr_config_parse(pr_slice_str(yaml), NULL, &c, NULL), 0);
    struct pr_replies *rules = pr_replies_new(c, on_fault, NULL);
    pr_config_unref(c);
    return rules;
}

/* As a deliverer records an answer to RCPT. */
static enum pr_failure of_reply(const struct pr_replies *rules, const char *remote, const char *reply)
{
    struct pr_slice text;
    uint16_t code;
    assert_true(pr_reply_parse(pr_slice_str(reply), &code, &text));
    struct pr_slice status = pr_slice_head(text, pr_mail_enhanced_status(code, text));
    if (status.len == 0)
        status = pr_slice_str(pr_mail_classify(MAIL_STAGE_RCPT, code, text).enhanced);
    return pr_failure_of(rules, pr_slice_str(remote), code, status, pr_slice_str(reply));
}

/* The classes that replies under a heading of replies.txt may have; NULL: any. */
static const char *classes_under(const char *heading)
{
    static const char *const table[][2] = {
        {"## unknown", "bad_mailbox bad_domain"}, {"## disabled", "inactive"}, {"## full", "full"},
        {"## our address has sent", "rate"}, {"## our address is", "blocked"}, {"## names", "blocked"},
        {"## authentication", "authentication blocked"}, {"## content", "content virus"}, {"## size", "too_large"},
        {"## policy", "policy sender routing blocked"}, {"## relaying", "relay"}, {"## busy", "system network rate"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(table); i++)
        if (pr_slice_starts(pr_slice_str(heading), pr_slice_str(table[i][0])))
            return table[i][1];
    return NULL;
}

static void test_corpus(void **state)
{
    struct pr_replies *rules = rules_of("hostname: mail.example.org");
    const char *classes = NULL;
    unsigned n = 0, wrong = 0, buried = 0;
    char line[2000];
    FILE *f = fopen(TEST_SOURCE_DIR "/unit/replies/replies.txt", "re");
    (void)state;
    assert_non_null(f);
    while (fgets(line, sizeof line, f) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        classes = line[0] == '#' && line[1] == '#' ? classes_under(line) : classes;
        if (line[0] == '\0' || line[0] == '#')
            continue;
        for (char *p; (p = strstr(line, "\\n")) != NULL;)
            p[0] = p[1] = ' ';
        const char *reply = strchr(strchr(line, ' ') + 1, ' ') + 1;
        enum pr_failure got = of_reply(rules, "mx.example.com", reply);
        bool alive = strncmp(line, "returned", 8) != 0 || (classes != NULL && strstr("bad_mailbox bad_domain inactive", classes) == NULL);
        /* Also without the rules: an operator's file may replace them. */
        bool is_buried = alive && (pr_failure_is_dead_address(got) || pr_failure_is_dead_address(of_reply(NULL, "", reply)));
        bool is_wrong = classes != NULL && strstr(classes, pr_failure_names[got]) == NULL;
        n += classes != NULL;
        wrong += is_wrong;
        buried += is_buried;
        if (is_wrong || is_buried)
            print_message("%s%s: %s\n", is_buried ? "TAKEN FOR DEAD, " : "", pr_failure_names[got], line);
    }
    (void)fclose(f);
    pr_replies_free(rules);
    print_message("%u replies, %u wrong\n", n, wrong);
    assert_true(n >= 250);
    assert_int_equal(buried, 0);
    assert_true(wrong * 100 <= n * 5);
}

static void test_replies(void **state)
{
    static const char *const rows[][2] = {
        {"none", "250 2.0.0 Ok, no virus"},
        {"other", "550 Go away"}, /* the deliverer makes 5.1.1 of it */
        {"bad_mailbox", "550 5.1.1 Go away"},
        {"other", "450 4.1.1 <a@x.example>: User unknown"},
        {"other", "550 5.2.1 Mailbox temporarily disabled"},
        {"other", "550 The account may not exist"},
        {"sender", "550 5.1.1 <s@x.example>: Sender address rejected: User unknown"},
        {"sender", "550 Verification failed for <s@x.example> No such user Sender verify failed"},
        {"sender", "554 5.7.1 Your account has been suspended"}, /* a relay host says it for every recipient */
        {"blocked", "550 5.1.1 Not taken from 192.0.2.1, which is on our blocklist"},
        {"bad_mailbox", "550 5.1.1 <spam-quota@dkim.example>: no such user, see https://x.example/blocked"},
        {"full", "552 5.2.2 This account is inactive and over quota"},
        {"rate", "550 5.2.1 The user is receiving mail too quickly"},
        {"sender", "550 5.7.27 The sender has a null MX"},
        {"sender", "550 5.1.1 No such user (in reply to MAIL FROM command)"},
        {"blocked", "501 Invalid domain name (in reply to HELO)"},
        {"too_large", "552 Message too large (in reply to MAIL FROM command)"},
        {"bad_mailbox", "550 No such user (in reply to RCPT TO command)"},
        {"system", "550 5.1.1 deliver: cannot create the spool file, getpwnam: no such user"},
        {"system", "550 pipe to the ticket script ended with 1"},
        {"system", "550 Could not load the tables"},
        {"system", "452 Short of disk space"},
        {"content", "550 Not posted because of spam. Publishing SPF may help"},
        {"content", "554 5.7.0 Invalid header in line 3"},
        {"authentication", "550 5.7.1 No purported responsible address"},
        {"blocked", "550 Shut out for abuse"},
        {"blocked", "550 5.7.0 Send through your ISP's server"},
        {"blocked", "550 5.7.1 The IP name lookup gave nothing"},
        {"routing", "550 We did not find a gateway to that place"},
        {"policy", "550 5.4.1 The other side has rejected it"},
        {"greylisted", "451 4.7.1 Greylisted"},
        {"network", "554 The recipient's server has closed the connection"},
        {"authentication", "535 Incorrect user name or password"},
        {"other", "550 5.2.0 Other or undefined mailbox status"},
        {"sender", "550 Sender address rejected: need fully-qualified address"},
        {"bad_mailbox", "550 Nobody is known by it: invalid name at this host, no such user"},
        {"bad_mailbox", "550 USUÁRIO NÃO ENCONTRADO"},
        {"bad_mailbox", "550 ПОЛЬЗОВАТЕЛЬ НЕ НАЙДЕН"},
        {"full", "550 MailboxFullException"},
        {"other", "550 Refused, id q7aSpfB2"},
        {"virus", "554 5.7.1 Virus found"},
        {"protocol", "503 5.5.1 Bad sequence of commands"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        assert_string_equal(pr_failure_names[of_reply(NULL, "", rows[i][1])], rows[i][0]);
}

static void test_own_diagnostics(void **state)
{
    static const char *const rows[][3] = {
        {"none", "", ""},
        {"bad_domain", "5.1.2", "the domain does not exist"},
        {"bad_domain", "5.1.2", "the domain has neither a mail exchange nor an address"},
        {"bad_domain", "5.1.2", "no valid internationalized domain name"},
        {"bad_domain", "5.1.10", "the domain takes no mail (null MX)"},
        {"bad_domain", "4.0.0", "x.example publishes a null MX"},
        {"network", "4.4.3", "the search for a null MX had no answer"},
        {"bad_mailbox", "5.1.3", "malformed recipient address"},
        {"sender", "5.1.7", "malformed sender address"},
        {"routing", "5.4.4", "the remote host has no address"},
        {"routing", "5.4.4", "no usable mail exchange for this domain"},
        {"routing", "5.4.4", "the domain's hosts have no address that mail may be sent to"},
        {"routing", "5.4.6", "mail for this domain loops back to this host"},
        {"network", "4.4.3", "the name servers gave no answer on the mail exchanges of this domain"},
        {"network", "4.4.1", "connect to mx.x.example[192.0.2.7]:25: connection refused"},
        {"network", "4.4.2", "connection lost before the end of the content"},
        {"network", "4.4.2", "timed out while waiting for the reply to EHLO"},
        {"network", "4.4.2", "closed"},
        {"tls", "4.7.5", "connection lost during STARTTLS"},
        {"tls", "4.7.4", "TLS is required, and the remote host does not offer STARTTLS"},
        {"tls", "5.7.30", "the message has REQUIRETLS, which the remote host does not offer"},
        {"system", "4.7.5", "DKIM: the key s1 of x.example cannot be used"},
        {"system", "4.3.5", "a file of delivery.checks cannot be read"},
        {"system", "4.3.0", "the content could not be read from the queue"},
        {"authentication", "4.7.8", "the host offers no mechanism that we have"},
        {"too_large", "5.3.4", "the message is larger than the remote host takes"},
        {"content", "5.6.3", "8-bit content, and the remote host does not offer 8BITMIME"},
        {"content", "5.6.7", "internationalized address, and the remote host does not offer SMTPUTF8"},
        {"blocked", "4.7.0", "not tried: the host wants no mail from this address for another 60 s (rule blocklist)"},
        {"rate", "4.7.0", "not tried: the host wants less mail from this address for another 60 s (rule mine)"},
        {"expired", "4.4.7", "450 4.1.1 User unknown"},
        {"expired", "5.4.7", "the deadline that the sender has set has passed"},
        {"policy", "5.3.0", "returned by the postmaster: no such user"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        enum pr_failure got = pr_failure_of(NULL, PR_SLICE_LIT(""), 0, pr_slice_str(rows[i][1]), pr_slice_str(rows[i][2]));
        if (strcmp(pr_failure_names[got], rows[i][0]) != 0)
            fail_msg("%s: %s", pr_failure_names[got], rows[i][2]);
    }
}

static void test_rules_of_the_operator(void **state)
{
    struct pr_replies *rules = rules_of("hostname: mail.example.org\nreplies:\n"
                                        "- {name: lies, host: .x.example, match: 'unknown', about: source, then: retry, sample: 550 unknown}\n"
                                        "- {name: code, match: 'E17', about: recipient, then: bounce, sample: 450 E17}\n"
                                        "- {name: final, match: 'E18', about: source, then: bounce, sample: 550 E18}\n");
    (void)state;
    assert_int_equal(of_reply(rules, "mx.x.example [192.0.2.7]:25", "550 5.1.1 User unknown"), PR_FAILURE_BLOCKED);
    assert_int_equal(of_reply(rules, "mx.y.example [192.0.2.7]:25", "550 5.1.1 User unknown"), PR_FAILURE_BAD_MAILBOX);
    assert_int_equal(of_reply(rules, "", "450 E17"), PR_FAILURE_BAD_MAILBOX);
    assert_int_equal(of_reply(rules, "", "550 E18 you are on a blocklist"), PR_FAILURE_POLICY);
    pr_replies_free(rules);
}

static void test_class_decides_the_action(void **state)
{
    static const char *const rows[][2] = {
        {"defer", "554 192.0.2.9 is on three RBLs"},
        {"defer", "550 Hourly limit for this network has been reached"},
        {"defer", "550 5.7.1 Message threshold passed for today"},
        {"defer", "550 5.7.501 Abuse was seen"},
        {"defer", "550 5.7.508 Over what this range may send"},
        {"defer", "554 IP: 192.0.2.9 - we have a problem"},
        {"defer", "550 5.1.1 You have tried too many invalid addresses"},
        {"defer", "554 A high number of errors came over this link to us"},
        {"defer", "550 Connection denied"},
        {"defer", "550 5.7.1 Blocked"},
        {"defer", "501 5.5.2 The name in your EHLO is not a valid one"},
        {"defer", "550 Greylisted for five minutes"},
        {"bounce", "554 5.7.1 This looks like spam. Send complaints to our desk"},
        {"bounce", "550 Blacklisted file extension"},
        {"bounce", "550 The message contains a blacklisted domain"},
        {"bounce", "552 5.3.4 Over the message limit of 10 MB"},
        {"bounce", "550 Too many attachments"},
        {"bounce", "550 5.7.1 Relaying denied for 192.0.2.9"},
        {"bounce", "550 This sender is blocked by the recipient"},
        {"bounce", "550 5.2.1 Your mail is in quarantine"},
        {"bounce", "550 5.7.324 Invalid DNSSEC records for the domain"},
        {"bounce", "550 The user database has failed: invalid response"},
        {"bounce", "550 Unknown error for this recipient"},
        {"bounce", "550 Domain not found"}, /* whose? */
        {"bounce", "550 The domain in your email address does not exist"},
        {"bounce", "554 5.7.0 Reject, id=7-01 - BANNED: application/x-msdownload"},
        {"bounce", "550 5.2.1 This recipient has opted out"},
        {"bounce", "550 The user's forwarding address does not exist"},
        {"bounce", "550 Invalid attachment for this mailbox"},
        {"bounce", "554 No valid recipients"},
        {"bounce", "550 Unknown user a@x.example (in reply to end of DATA)"},
        {"suppress", "550 Unknown user a@x.example"},
        {"suppress", "550 5.1.1 Unknown user (in reply to end of DATA)"},
        {"suppress", "550 5.1.1 Recipient unknown, refused for client 192.0.2.9"},
        {"suppress", "550 We could not find this user in our database"},
        {"suppress", "550 That user is not listed at this site"},
        {"suppress", "550 5.1.2 <a@x.example>: Recipient address rejected: Domain not found"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        enum pr_failure f = of_reply(NULL, "", rows[i][1]);
        if (strcmp(pr_failure_defers(f) ? "defer" : pr_failure_is_dead_address(f) ? "suppress" : "bounce", rows[i][0]) != 0)
            fail_msg("%s: %s", pr_failure_names[f], rows[i][1]);
    }
}

static void test_stages(void **state)
{
    const struct pr_slice none = PR_SLICE_LIT(""), unknown = PR_SLICE_LIT("No such user");
    (void)state;
    assert_int_equal(pr_failure_at(NULL, MAIL_STAGE_EHLO, none, 550, none, unknown), PR_FAILURE_BLOCKED);
    assert_int_equal(pr_failure_at(NULL, MAIL_STAGE_MAIL, none, 550, none, unknown), PR_FAILURE_SENDER);
    assert_int_equal(pr_failure_at(NULL, MAIL_STAGE_RCPT, none, 550, none, unknown), PR_FAILURE_BAD_MAILBOX);
    assert_int_equal(pr_failure_at(NULL, MAIL_STAGE_GREETING, none, 521, none, PR_SLICE_LIT("This host does not accept mail")),
                     PR_FAILURE_ROUTING);
    assert_int_equal(pr_failure_at(NULL, MAIL_STAGE_GREETING, none, 521, none, PR_SLICE_LIT("You are on a DNSBL")), PR_FAILURE_BLOCKED);
}

static void test_names(void **state)
{
    (void)state;
    for (enum pr_failure f = 0; f < PR_FAILURE_NR; f++)
        assert_true(pr_failure_names[f] != NULL && pr_failure_powermta(f) != NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_corpus), cmocka_unit_test(test_replies), cmocka_unit_test(test_own_diagnostics),
                                       cmocka_unit_test(test_rules_of_the_operator), cmocka_unit_test(test_names),
                                       cmocka_unit_test(test_class_decides_the_action), cmocka_unit_test(test_stages)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
