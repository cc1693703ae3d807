/* The keys that tables are asked for, and the answers they may give; replies of DNS lists; the listeners that a rule applies to. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/filter/access/access_internal.h"
#include "common/base/alloc.h"

static void expect(struct access_keys *k, const char *wanted)
{
    struct pr_buf got = {0};
    for (size_t i = 0; i < k->n; i++) {
        pr_buf_str(&got, i > 0 ? " " : "");
        pr_buf_add(&got, pr_access_key(k, i));
    }
    assert_string_equal(pr_buf_cstr(&got), wanted);
    pr_buf_fini(&got);
    pr_access_keys_fini(k);
}

static void mailbox(const char *text, const char *delimiter, bool whole, const char *wanted)
{
    struct access_keys k = {.n = 0};
    struct mail_address a;
    struct pr_slice rest;
    assert_int_equal(
        pr_mail_address_parse(pr_slice_str(text), strcmp(text, "<>") == 0 ? MAIL_ADDRESS_ALLOW_NULL : 0, &a, &rest), 0);
    pr_access_keys_mailbox(&k, &a, delimiter, whole);
    expect(&k, wanted);
}

static void test_mailboxes(void **state)
{
    (void)state;
    mailbox("<u@a.b.test>", "+", false, "u@a.b.test a.b.test b.test test u@");
    mailbox("<u+x+y@b.test>", "+", false, "u+x+y@b.test u@b.test b.test test u+x+y@ u@");
    mailbox("<u+x@b.test>", "", false, "u+x@b.test b.test test u+x@");
    mailbox("<u-x@b.test>", "+-", false, "u-x@b.test u@b.test b.test test u-x@ u@");
    mailbox("<+x@test>", "+", false, "+x@test test +x@");
    mailbox("<\"a+b@c\"@d.test>", "+", false, "\"a+b@c\"@d.test d.test test \"a+b@c\"@");
    mailbox("<\"u+x\"@b.test>", "+", false, "u+x@b.test u@b.test b.test test u+x@ u@"); /* the same mailbox */
    mailbox("<\"\\u\"@b.test>", "+", true, "u@b.test");
    mailbox("<u@[192.0.2.1]>", "+", false, "u@[192.0.2.1] [192.0.2.1] u@");
    mailbox("<u+x@b.test>", "+", true, "u+x@b.test");
    mailbox("<postmaster>", "+", false, "postmaster postmaster@");
    mailbox("<>", "+", false, "<>");
}

static void test_clients(void **state)
{
    (void)state;
    struct access_keys k = {.n = 0};
    pr_access_keys_domain(&k, PR_SLICE_LIT("mx.a.test."), false);
    pr_access_keys_address(&k, PR_SLICE_LIT("192.0.2.7"), false);
    expect(&k, "mx.a.test a.test test 192.0.2.7 192.0.2 192.0 192");
    k = (struct access_keys){.n = 0};
    pr_access_keys_address(&k, PR_SLICE_LIT("2001:db8::7"), false);
    expect(&k, "2001:db8::7 2001:db8 2001");
    k = (struct access_keys){.n = 0};
    pr_access_keys_address(&k, PR_SLICE_LIT("192.0.2.7"), true);
    expect(&k, "192.0.2.7");
}

/* A client may have a name of 127 labels. Its domain, and the keys after it, must still be looked up. */
static void test_long_names(void **state)
{
    (void)state;
    struct access_keys k = {.n = 0};
    char name[253];
    for (size_t i = 0; i < sizeof name; i++)
        name[i] = i % 2 == 0 ? 'a' : '.';
    memcpy(name + sizeof name - 9, "evil.test", 9);
    pr_access_keys_domain(&k, pr_slice(name, sizeof name), false);
    pr_access_keys_address(&k, PR_SLICE_LIT("2001:db8:1:2:3:4:5:6"), false);
    assert_int_equal(k.n, 1 + ACCESS_PARENTS_MAX + 8);
    assert_int_equal(pr_access_key(&k, 0).len, sizeof name);
    assert_true(pr_slice_eq_str(pr_access_key(&k, ACCESS_PARENTS_MAX - 1), "evil.test"));
    assert_true(pr_slice_eq_str(pr_access_key(&k, k.n - 1), "2001"));
    pr_access_keys_fini(&k);
}

static void test_actions(void **state)
{
    (void)state;
    static const struct {
        const char *value;
        bool known;
        enum pr_access_then then;
        uint16_t code;
        const char *text;
    } cases[] = {
        {"RELAY", true, PR_THEN_PERMIT, 0, ""},
        {"OK", true, PR_THEN_PERMIT, 0, ""},
        {" permit ", true, PR_THEN_PERMIT, 0, ""},
        {"1700000000", true, PR_THEN_PERMIT, 0, ""},
        {"dunno", true, PR_THEN_AUTO, 0, ""},
        {"REJECT", true, PR_THEN_REJECT, 0, ""},
        {"reject  5.7.1 No thanks", true, PR_THEN_REJECT, 0, "5.7.1 No thanks"},
        {"REJECT\tNo thanks", true, PR_THEN_REJECT, 0, "No thanks"},
        {"DEFER later", true, PR_THEN_DEFER, 0, "later"},
        {"WARN hm", true, PR_THEN_WARN, 0, "hm"},
        {"450 4.7.1 later", true, PR_THEN_DEFER, 450, "4.7.1 later"},
        {"521 go", true, PR_THEN_REJECT, 521, "go"},
        {"250 fine", false, PR_THEN_PERMIT, 0, ""},
        {"650 5.7.1 no", false, PR_THEN_PERMIT, 0, ""}, /* a typing error in a refusal must not permit anything */
        {"INFO seen", true, PR_THEN_WARN, 0, "seen"},
        {"PREPEND X-Bulk: yes", true, PR_THEN_AUTO, 0, "X-Bulk: yes"},
        {"yes please", false, PR_THEN_PERMIT, 0, ""},
        {"", false, PR_THEN_PERMIT, 0, ""},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct access_action a;
        if (pr_access_action_parse(pr_slice_str(cases[i].value), &a) != cases[i].known || a.then != cases[i].then ||
            a.code != cases[i].code || !pr_slice_eq_str(a.text, cases[i].text))
            fail_msg("%s", cases[i].value);
    }
}

static void test_replies(void **state)
{
    (void)state;
    static const struct {
        const char *pattern;
        uint8_t third, last;
        bool valid, matches;
    } cases[] = {
        {"127.0.0.2", 0, 2, true, true},          {"127.0.0.2", 0, 3, true, false},
        {"127.0.0.[2..11]", 0, 11, true, true},   {"127.0.0.[2..11]", 0, 12, true, false},
        {"127.0.[0..255].[1;3;5..9]", 7, 6, true, true}, {"127.0.[0..255].[1;3;5..9]", 7, 4, true, false},
        {"127.0.0", 0, 2, false, false},          {"127.0.0.2.1", 0, 2, false, false},
        {"127.0.0.256", 0, 2, false, false},      {"127.0.0.[2..1]", 0, 2, false, false},
        {"127.0.0.[2", 0, 2, false, false},       {"127.0.0.[]", 0, 2, false, false},
        {"127.0.0.[1;]", 0, 1, true, true},       {"", 0, 2, false, false},
        {"127.0.0.*", 0, 2, false, false},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct in6_addr a = {.s6_addr = {[10] = 0xff, [11] = 0xff, [12] = 127, [14] = cases[i].third, [15] = cases[i].last}};
        struct pr_slice p = pr_slice_str(cases[i].pattern);
        if (pr_conf_reply_pattern_valid(p) != cases[i].valid || pr_conf_reply_matches(p, &a) != cases[i].matches)
            fail_msg("%s", cases[i].pattern);
    }
}

/* Rules against unknown clients do not apply to a listener where clients log in, unless the rule names it. */
static void test_listeners(void **state)
{
    (void)state;
    char *names[] = {(char[]){"users"}};
    struct pr_conf_listener mx = {.name = (char[]){"mx"}, .kind = PR_LISTENER_SMTP};
    struct pr_conf_listener users = {.name = (char[]){"users"}, .kind = PR_LISTENER_SUBMISSION};
    struct pr_conf_rule any = {.if_ = PR_IF_DNSBL}, named = {.if_ = PR_IF_DNSBL, .listeners = names, .n_listeners = 1};
    assert_true(pr_conf_rule_applies(&any, &mx) && !pr_conf_rule_applies(&any, &users));
    assert_true(!pr_conf_rule_applies(&named, &mx) && pr_conf_rule_applies(&named, &users));
    /* They do not apply to programs on this machine either. */
    struct pr_conf_listener local = {.name = (char[]){"sendmail"}, .kind = PR_LISTENER_PRIVATE, .address.unix_path = (char[]){"/x/submit"}};
    assert_false(pr_conf_rule_applies(&any, &local));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_mailboxes), cmocka_unit_test(test_clients), cmocka_unit_test(test_long_names),
        cmocka_unit_test(test_actions),   cmocka_unit_test(test_replies), cmocka_unit_test(test_listeners),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
