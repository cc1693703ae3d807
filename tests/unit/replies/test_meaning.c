/* replies.txt: what hosts answer, and the class that the shipped rules (common/delivery/replies) and the code (common/mail/smtp/classify.c)
 * give it together, as the deliverer joins them.
 *
 * At most one in a hundred may come out wrong. A refusal of our address is never returned to the sender, and an unknown
 * recipient is never taken for one. A temporary refusal of our address that no rule knows counts against the host, which
 * slows our mail as well. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/mail/smtp/classify.h"
#include "common/delivery/replies/failure.h"
#include "common/delivery/replies/replies.h"

enum class { RETURNED, LATER, SENDER, SOURCE, SITE, CLASS_NR };
static const char *const class_names[] = {"returned", "later", "sender", "source", "site"};

struct sample {
    enum class is;
    enum mail_stage stage;
    uint16_t code;
    struct pr_slice text;
};

static size_t index_of(struct pr_slice word, const char *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (pr_slice_eq_str(word, names[i]))
            return i;
    fail_msg("no such word: %.*s", PR_SLICE_ARG(word));
    return 0;
}

/* As the protocol's parser gives it: without codes, lines separated by LF. */
static void unfold(struct pr_slice s, struct pr_buf *out)
{
    for (size_t i = 0; i < s.len; i++)
        if (s.ptr[i] == '\\' && i + 1 < s.len && s.ptr[i + 1] == 'n') {
            pr_buf_char(out, '\n');
            i++;
        } else {
            pr_buf_char(out, s.ptr[i]);
        }
}

static struct sample parse(struct pr_slice line, struct pr_buf *text)
{
    struct sample s;
    struct pr_slice rest, reply;
    s.is = (enum class)index_of(pr_slice_cut(line, ' ', &rest), class_names, CLASS_NR);
    s.stage = (enum mail_stage)index_of(pr_slice_cut(rest, ' ', &reply), pr_mail_stage_names, MAIL_STAGE_NR);
    pr_buf_clear(text);
    unfold(reply, text);
    assert_true(pr_reply_parse(pr_buf_slice(text), &s.code, &s.text));
    return s;
}

static enum class class_of(const struct pr_replies *rules, const struct sample *s)
{
    const struct pr_conf_reply *r = pr_replies_find(rules, PR_SLICE_LIT("mx.example.com"), s->code, s->text, NULL);
    struct mail_verdict v = pr_mail_classify(s->stage, s->code, s->text);
    if (v.outcome == MAIL_OUTCOME_PERM && pr_failure_defers(pr_failure_at(rules, s->stage, PR_SLICE_LIT(""), s->code, PR_SLICE_LIT(""), s->text)))
        v.outcome = MAIL_OUTCOME_TEMP;
    if (r == NULL)
        return v.outcome == MAIL_OUTCOME_PERM ? RETURNED : v.scope == MAIL_SCOPE_SITE ? SITE : LATER;
    if (r->then == PR_REPLY_BOUNCE)
        return RETURNED;
    switch (r->about) {
    case PR_ABOUT_SENDER:
    case PR_ABOUT_DKIM:
        return SENDER;
    case PR_ABOUT_SOURCE:
        return SOURCE;
    case PR_ABOUT_SITE:
        return SITE;
    case PR_ABOUT_RECIPIENT:
    case PR_ABOUT_MESSAGE:
    case PR_ABOUT_TENANT:
    case PR_ABOUT_DOMAIN:
    case PR_ABOUT_CAMPAIGN:
        break;
    }
    return LATER;
}

static void on_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text)
{
    (void)data;
    (void)rule;
    (void)file;
    fail_msg("%s", text);
}

static struct pr_replies *shipped(void)
{
    struct pr_config *c;
    assert_int_equal(pr_config_parse(PR_SLICE_LIT("hostname: mail.example.org"), NULL, &c, NULL), 0);
    struct pr_replies *rules = pr_replies_new(c, on_fault, NULL);
    pr_config_unref(c);
    return rules;
}

static void test_meaning(void **state)
{
    (void)state;
    struct pr_replies *rules = shipped();
    struct pr_buf text = {0};
    unsigned n = 0, wrong = 0, grave = 0;
    char line[2000];
    FILE *f = fopen(TEST_SOURCE_DIR "/unit/replies/replies.txt", "re");
    assert_non_null(f);
    while (fgets(line, sizeof line, f) != NULL) {
        struct pr_slice l = pr_slice_head(pr_slice_str(line), strcspn(line, "\n"));
        if (l.len == 0 || l.ptr[0] == '#')
            continue;
        struct sample s = parse(l, &text);
        enum class got = class_of(rules, &s);
        n++;
        if (got == s.is || (s.is == SOURCE && got == SITE && s.code < 500))
            continue;
        wrong++;
        grave += (s.is == SOURCE && got == RETURNED) || (s.is == RETURNED && got == SOURCE);
        print_message("%s instead of %.*s\n", class_names[got], PR_SLICE_ARG(l));
    }
    (void)fclose(f);
    pr_buf_fini(&text);
    pr_replies_free(rules);
    print_message("%u replies, %u wrong, %u of them gravely\n", n, wrong, grave);
    assert_true(n >= 300);
    assert_int_equal(grave, 0);
    assert_true(wrong * 100 <= n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_meaning)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
