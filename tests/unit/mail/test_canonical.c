/* Rewriting of header addresses: which table is asked for which field, what changes, what stays, and what ends the work. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/rewrite/canonical.h"

static char names[3][12] = {"senders", "recipients", "all"};
static char *const senders[] = {names[0]}, *const recipients[] = {names[1]}, *const all[] = {names[2]};

static const struct entry {
    const char *table, *key, *value;
} entries[] = {
    {"senders", "root@host7.test", "ops@x.test"},
    {"recipients", "old@x.test", "new@x.test"},
    {"all", "@intern.test", "@x.test"},
    {"all", "ops@x.test", "support@x.test"},
    {"all", "a@loop.test", "b@loop.test"},
    {"all", "b@loop.test", "a@loop.test"},
    {"all", "broken@x.test", "no address"},
    {"all", "u@x.test", "\xc3\xbc@x.test"},
};

static struct mail_rewrite_rules rules_with(unsigned off)
{
    struct mail_rewrite_rules r = {.delimiters = "+", .origin = "x.test", .canonical_off = off, .expansion_max = 10, .depth_max = 5};
    r.maps[MAIL_MAP_SENDER_CANONICAL].tables = senders;
    r.maps[MAIL_MAP_RECIPIENT_CANONICAL].tables = recipients;
    r.maps[MAIL_MAP_CANONICAL].tables = all;
    r.maps[MAIL_MAP_SENDER_CANONICAL].n = r.maps[MAIL_MAP_RECIPIENT_CANONICAL].n = r.maps[MAIL_MAP_CANONICAL].n = 1;
    return r;
}

/* Answers as the tables above do; one that is called "down" does not. */
static enum mail_rewrite_state run(struct mail_canonical *c)
{
    struct mail_rewrite_question q;
    enum mail_rewrite_state state;
    while ((state = pr_mail_canonical_next(c, &q)) == MAIL_REWRITE_ASK) {
        const struct entry *found = NULL;
        for (size_t i = 0; i < PR_ARRAY_LEN(entries); i++)
            if (pr_slice_eq_str(q.table, entries[i].table) && pr_slice_eq_str(q.key, entries[i].key))
                found = &entries[i];
        if (pr_slice_eq_str(q.key, "down@x.test"))
            pr_mail_rewrite_failed(pr_mail_canonical_asks(c), PR_SLICE_LIT("locked"));
        else if (found != NULL)
            pr_mail_rewrite_found(pr_mail_canonical_asks(c), pr_slice_str(found->value));
        else
            pr_mail_rewrite_not_found(pr_mail_canonical_asks(c));
    }
    return state;
}

static void expect(unsigned off, const char *in, const char *out)
{
    struct mail_rewrite_rules rules = rules_with(off);
    struct mail_canonical *c = pr_mail_canonical_new(&rules, pr_slice_str(in), 1000, false);
    struct pr_buf got = {0};
    assert_int_equal(run(c), MAIL_REWRITE_DONE);
    bool changed = pr_mail_canonical_result(c, &got);
    assert_int_equal(changed, out != NULL);
    if (changed)
        assert_string_equal(pr_buf_cstr(&got), out);
    pr_buf_fini(&got);
    pr_mail_canonical_free(c);
}

static void test_fields(void **state)
{
    (void)state;
    /* A sender's table for senders, a recipient's for recipients, then the one for both; each once. */
    expect(0, "From: Root <root@host7.test>\r\nTo: root@host7.test, old@x.test\r\nSubject: root@host7.test\r\n\r\nold@x.test\r\n",
           "From: Root <support@x.test>\r\nTo: root@host7.test, new@x.test\r\nSubject: root@host7.test\r\n\r\nold@x.test\r\n");
    expect(0, "Reply-To: old@x.test\r\nResent-Cc: a b\r\n <joe+t@Intern.TEST>\r\n\r\n",
           "Reply-To: old@x.test\r\nResent-Cc: a b\r\n <joe+t@x.test>\r\n\r\n");
    expect(0, "From: a@loop.test\r\n", "From: b@loop.test\r\n"); /* no circle */
    expect(0, "From: Other@Y.Test\r\nTo: \"old@x.test\" <z@y.test>\r\n\r\n", NULL); /* not even its case */
    expect(0, "", NULL);
}

/* RFC 5321 4.5.3.1.6: a line that fits may not become one that does not. */
static void test_long_lines(void **state)
{
    (void)state;
    struct mail_rewrite_rules rules = rules_with(0);
    struct pr_buf in = {0}, got = {0};
    pr_buf_str(&in, "To: ops@x.test");
    for (size_t i = 1; i < 80; i++)
        pr_buf_str(&in, ", ops@x.test");
    pr_buf_str(&in, "\r\nSubject: x\r\n");
    struct mail_canonical *c = pr_mail_canonical_new(&rules, pr_buf_slice(&in), 10000, false);
    assert_int_equal(run(c), MAIL_REWRITE_DONE);
    assert_true(pr_mail_canonical_result(c, &got));
    struct pr_slice line, rest = pr_buf_slice(&got);
    size_t n = 0;
    while (rest.len > 0) {
        line = pr_slice_cut(rest, '\n', &rest);
        assert_true(line.len <= 999);
        for (size_t at; (at = pr_slice_find_slice(line, PR_SLICE_LIT("support@x.test"))) != SIZE_MAX; n++)
            line = pr_slice_from(line, at + 1);
    }
    assert_int_equal(n, 80);
    pr_mail_canonical_free(c);
    pr_buf_fini(&in);
    pr_buf_fini(&got);
}

static void test_classes(void **state)
{
    (void)state;
    const char *in = "From: joe@intern.test\r\nTo: ann@intern.test\r\n\r\n";
    expect(1u << MAIL_REWRITE_HEADER_SENDER, in, "From: joe@intern.test\r\nTo: ann@x.test\r\n\r\n");
    expect(1u << MAIL_REWRITE_HEADER_RECIPIENT, in, "From: joe@x.test\r\nTo: ann@intern.test\r\n\r\n");
    expect(1u << MAIL_REWRITE_HEADER_SENDER | 1u << MAIL_REWRITE_HEADER_RECIPIENT, in, NULL);
    expect(1u << MAIL_REWRITE_SENDER | 1u << MAIL_REWRITE_RECIPIENT, in, "From: joe@x.test\r\nTo: ann@x.test\r\n\r\n");
    struct mail_rewrite_rules rules = rules_with(1u << MAIL_REWRITE_HEADER_SENDER | 1u << MAIL_REWRITE_HEADER_RECIPIENT);
    assert_false(pr_mail_canonical_needed(&rules));
    assert_true(pr_mail_rewrite_needed(&rules, MAIL_REWRITE_SENDER));
    rules.canonical_off = 1u << MAIL_REWRITE_SENDER;
    assert_true(pr_mail_canonical_needed(&rules));
    assert_false(pr_mail_rewrite_needed(&rules, MAIL_REWRITE_SENDER));
}

static void test_what_ends_it(void **state)
{
    static const struct {
        const char *in, *why;
        size_t size_max;
        enum mail_rewrite_state state;
    } cases[] = {
        {"To: old@x.test, down@x.test\r\n", "locked", 1000, MAIL_REWRITE_FAILED},
        {"To: broken@x.test\r\n", "one address is needed", 1000, MAIL_REWRITE_BAD},
        {"From: u@x.test\r\n", "needs SMTPUTF8", 1000, MAIL_REWRITE_BAD},
        {"From: ops@x.test\r\n", "too long", 21, MAIL_REWRITE_TOO_MANY},
        {"From: ops@x.test\r\n", NULL, 22, MAIL_REWRITE_DONE},
    };
    (void)state;
    struct mail_rewrite_rules rules = rules_with(0);
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct mail_canonical *c = pr_mail_canonical_new(&rules, pr_slice_str(cases[i].in), cases[i].size_max, false);
        assert_int_equal(run(c), cases[i].state);
        if (cases[i].why != NULL) {
            struct pr_buf why = {0};
            pr_buf_add(&why, pr_mail_canonical_why(c));
            assert_non_null(strstr(pr_buf_cstr(&why), cases[i].why));
            pr_buf_fini(&why);
        }
        pr_mail_canonical_free(c);
    }
}

/* Each address costs look-ups on a thread that also serves others. */
static void test_endless_lists(void **state)
{
    (void)state;
    struct mail_rewrite_rules rules = rules_with(0);
    for (size_t n = 10000; n <= 10001; n++) {
        struct pr_buf in = {0}, why = {0};
        pr_buf_str(&in, "To: a@x.test");
        for (size_t i = 1; i < n; i++)
            pr_buf_str(&in, ",a@x.test");
        struct mail_canonical *c = pr_mail_canonical_new(&rules, pr_buf_slice(&in), 1 << 20, false);
        assert_int_equal(run(c), n == 10000 ? MAIL_REWRITE_DONE : MAIL_REWRITE_TOO_MANY);
        if (n > 10000) {
            pr_buf_add(&why, pr_mail_canonical_why(c));
            assert_string_equal(pr_buf_cstr(&why), "more than 10000 addresses in the header");
        }
        pr_mail_canonical_free(c);
        pr_buf_fini(&in);
        pr_buf_fini(&why);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_fields), cmocka_unit_test(test_long_lines), cmocka_unit_test(test_classes),
                                       cmocka_unit_test(test_what_ends_it), cmocka_unit_test(test_endless_lists)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
