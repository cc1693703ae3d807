/* Which rule counts, and under which name. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "ingress/cluster/rate_rules.h"

static void address(const char *text, uint8_t out[16])
{
    memset(out, 0, 10);
    memset(out + 10, 0xff, 2);
    if (inet_pton(AF_INET, text, out + 12) != 1)
        assert_int_equal(inet_pton(AF_INET6, text, out), 1);
}

static void add(struct ing_rate_rules *r, enum ing_rate_of of, enum ing_rate_by by, const char *match, uint64_t count, bool each)
{
    struct ing_rate_rule rule = {.of = of, .by = by, .match = pr_slice_str(match), .each = each, .prefix_v4 = 32,
                                 .prefix_v6 = 64, .limit = {count, 1000, count}};
    const char *slash = strchr(match, '/');
    if (by == ING_RATE_CLIENT && slash != NULL) {
        char net[64] = {0};
        memcpy(net, match, (size_t)(slash - match));
        address(net, rule.network);
        assert_int_equal(pr_parse_u32(pr_slice_str(slash + 1), 128, &rule.prefix), 0);
        rule.prefix += strchr(net, ':') == NULL ? 96 : 0;
    }
    ing_rate_rules_add(r, &rule);
}

/* "NAME=COUNT NAME=COUNT ..." */
static void expect(const struct ing_rate_rules *r, enum ing_rate_of of, const char *client, bool trusted, const char *sender,
                   const char *login, const char *tenant, const char *want)
{
    struct ing_rate_match m[ING_RATE_BY_NR];
    struct pr_buf text = {0}, got = {0};
    uint8_t addr[16];
    struct ing_rate_subject s = {.trusted = trusted, .sender = pr_slice_str(sender), .login = pr_slice_str(login),
                                 .tenant = pr_slice_str(tenant)};
    if (client != NULL) {
        address(client, addr);
        s.client = addr;
    }
    size_t n = ing_rate_rules_find(r, of, &s, &text, m);
    for (size_t i = 0; i < n; i++)
        pr_buf_printf(&got, "%s%.*s=%u", i == 0 ? "" : " ", PR_SLICE_ARG(m[i].name), (unsigned)m[i].rule->limit.count);
    assert_string_equal(pr_buf_cstr(&got), want);
    pr_buf_fini(&text);
    pr_buf_fini(&got);
}

static void test_client(void **state)
{
    struct ing_rate_rules *r = ing_rate_rules_new(3);
    (void)state;
    add(r, ING_RATE_MESSAGES, ING_RATE_CLIENT, "*", 1, false);
    add(r, ING_RATE_MESSAGES, ING_RATE_CLIENT, "192.168.0.0/16", 2, false);
    add(r, ING_RATE_MESSAGES, ING_RATE_CLIENT, "192.168.1.0/24", 3, true);
    add(r, ING_RATE_MESSAGES, ING_RATE_CLIENT, "192.168.1.9/32", 0, false);
    add(r, ING_RATE_MESSAGES, ING_RATE_CLIENT, "2001:db8::/33", 4, false);
    add(r, ING_RATE_MESSAGES, ING_RATE_CLIENT, "192.168.0.0/16", 99, false); /* the first counts */
    expect(r, ING_RATE_MESSAGES, "192.0.2.1", false, NULL, NULL, NULL, "messages client 192.0.2.1=1");
    expect(r, ING_RATE_MESSAGES, "192.168.2.1", false, NULL, NULL, NULL, "messages client 192.168.0.0/16=2");
    expect(r, ING_RATE_MESSAGES, "192.168.1.1", false, NULL, NULL, NULL, "messages client 192.168.1.1=3");
    expect(r, ING_RATE_MESSAGES, "192.168.1.9", false, NULL, NULL, NULL, ""); /* unlimited hides the rest */
    expect(r, ING_RATE_MESSAGES, "2001:db8:1:2::3", false, NULL, NULL, NULL, "messages client 2001:db8::/33=4");
    expect(r, ING_RATE_MESSAGES, "2001:db8:8001:2::3", false, NULL, NULL, NULL, "messages client 2001:db8:8001:2::/64=1");
    expect(r, ING_RATE_MESSAGES, "192.0.2.1", true, NULL, NULL, NULL, "");
    expect(r, ING_RATE_MESSAGES, "192.168.2.1", true, NULL, NULL, NULL, "messages client 192.168.0.0/16=2");
    expect(r, ING_RATE_MESSAGES, NULL, false, NULL, NULL, NULL, "");
    expect(r, ING_RATE_RECIPIENTS, "192.0.2.1", false, NULL, NULL, NULL, "");
    assert_true(ing_rate_rules_empty(r, ING_RATE_BYTES) && !ing_rate_rules_empty(r, ING_RATE_MESSAGES));
    assert_true(ing_rate_rules_empty(NULL, ING_RATE_BYTES));
    ing_rate_rules_free(r);
}

static void test_names(void **state)
{
    struct ing_rate_rules *r = ing_rate_rules_new(3);
    (void)state;
    add(r, ING_RATE_RECIPIENTS, ING_RATE_SENDER, "Bulk@Example.com", 1, false);
    add(r, ING_RATE_RECIPIENTS, ING_RATE_SENDER, "*", 2, false);
    add(r, ING_RATE_RECIPIENTS, ING_RATE_SENDER_DOMAIN, "example.com", 3, false);
    add(r, ING_RATE_RECIPIENTS, ING_RATE_SENDER_DOMAIN, ".example.com", 4, false);
    add(r, ING_RATE_RECIPIENTS, ING_RATE_SENDER_DOMAIN, ".each.org", 5, true);
    add(r, ING_RATE_RECIPIENTS, ING_RATE_LOGIN, "ann", 6, false);
    add(r, ING_RATE_RECIPIENTS, ING_RATE_TENANT, "*", 7, false);
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "bulk@EXAMPLE.com", NULL, NULL,
           "recipients sender Bulk@Example.com=1 recipients sender_domain example.com=3");
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "X@A.b.Example.com.", NULL, NULL,
           "recipients sender x@a.b.example.com.=2 recipients sender_domain .example.com=4");
    add(r, ING_RATE_RECIPIENTS, ING_RATE_SENDER_DOMAIN, ".m\xc3\xbcnchen.example", 8, true);
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "x@a.xn--mnchen-3ya.example", NULL, NULL,
           "recipients sender x@a.xn--mnchen-3ya.example=2 recipients sender_domain a.xn--mnchen-3ya.example=8");
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "x@a.M\xc3\xbcnchen.example", NULL, NULL,
           "recipients sender x@a.xn--mnchen-3ya.example=2 recipients sender_domain a.xn--mnchen-3ya.example=8");
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "x@A.each.org", NULL, NULL,
           "recipients sender x@a.each.org=2 recipients sender_domain a.each.org=5");
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "x@each.org", "ann", NULL,
           "recipients sender x@each.org=2 recipients login ann=6 recipients tenant default=7");
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "", "bob", "acme", "recipients tenant acme=7");
    add(r, ING_RATE_RECIPIENTS, ING_RATE_LOGIN, "ann@m\xc3\xbcnchen.example", 9, false);
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "", "ann@xn--mnchen-3ya.example", "acme",
           "recipients login ann@m\xc3\xbcnchen.example=9 recipients tenant acme=7");
    add(r, ING_RATE_RECIPIENTS, ING_RATE_LOGIN, "Bea@Ours.Example", 10, false);
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "", "Bea@ours.example", "acme",
           "recipients login Bea@Ours.Example=10 recipients tenant acme=7"); /* the case of a domain does not matter */
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "", "bea@ours.example", "acme", "recipients tenant acme=7");
    expect(r, ING_RATE_RECIPIENTS, NULL, false, "", "", "acme", "recipients tenant acme=7"); /* of a listener */
    ing_rate_rules_free(r);
}

static void test_replies(void **state)
{
    struct ing_rate_rules *r = ing_rate_rules_new(3);
    struct ing_rate_match m[ING_RATE_BY_NR];
    struct pr_buf text = {0};
    uint8_t addr[16];
    struct ing_rate_subject s = {.client = addr};
    struct ing_rate_rule own = {.of = ING_RATE_MESSAGES, .match = PR_SLICE_LIT("*"), .prefix_v4 = 24, .prefix_v6 = 64,
                                .limit = {1, 1, 1}, .refusal = {.text = "Slow down"}};
    (void)state;
    address("192.0.2.77", addr);
    ing_rate_rules_add(r, &own);
    add(r, ING_RATE_CONNECTIONS, ING_RATE_CLIENT, "*", 1, false);
    assert_int_equal(ing_rate_rules_find(r, ING_RATE_MESSAGES, &s, &text, m), 1);
    assert_true(pr_slice_eq_str(m[0].name, "messages client 192.0.2.0/24"));
    assert_int_equal(m[0].rule->refusal.code, 450);
    assert_string_equal(m[0].rule->refusal.enhanced, "4.7.1");
    assert_string_equal(m[0].rule->refusal.text, "Slow down");
    assert_int_equal(ing_rate_rules_find(r, ING_RATE_CONNECTIONS, &s, &text, m), 1);
    assert_int_equal(m[0].rule->refusal.code, 421);
    assert_string_equal(m[0].rule->refusal.text, "Too many connections from your network, try again later");
    pr_buf_fini(&text);
    ing_rate_rules_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_client),
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_replies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
