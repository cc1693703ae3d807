/* SPF: records, their evaluation, and the limits of RFC 7208. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/mailauth/policy/spf.h"
#include "tests/unit/policy/zone.h"

static const char *const zone[] = {
    "open.test TXT v=spf1",
    "two.test TXT v=spf1 -all",
    "two.test TXT v=spf1 +all",
    "two.test A 192.0.2.1",
    "other.test TXT v=spf10 -all",
    "other.test TXT google-site-verification=1",
    "a.test TXT v=spf1 a -all",
    "a.test A 192.0.2.1",
    "a.test AAAA 2001:db8::1",
    "net.test TXT V=SPF1  a:a.test/24//32 ?all ",
    "mx.test TXT v=spf1 mx ~all",
    "mx.test MX m1.test",
    "mx.test MX m2.test",
    "m1.test A 192.0.2.11",
    "m2.test A 192.0.2.12",
    "ptr.test TXT v=spf1 ptr -all",
    "9.2.0.192.in-addr.arpa PTR w.ptr.test",
    "9.2.0.192.in-addr.arpa PTR liar.ptr.test",
    "w.ptr.test A 192.0.2.9",
    "10.2.0.192.in-addr.arpa PTR w.ptr.test",
    "inc.test TXT v=spf1 include:a.test include:net.test -all",
    "none.test TXT v=spf1 include:absent.test -all",
    "red.test TXT v=spf1 redirect=a.test",
    "redall.test TXT v=spf1 redirect=a.test ?all",
    "rednone.test TXT v=spf1 redirect=absent.test",
    "macro.test TXT v=spf1 exists:%{ir}.%{v}.%{l1r-}.%{d2} -all",
    "1.2.0.192.in-addr.joe.macro.test A 127.0.0.2",
    "varies.test TXT v=spf1 ptr exists:%{i}.x.test exists:%{l}.x.test include:%{ir}.x.test include:%{d2}.a.test redirect=%{h}",
    "varies.test.a.test TXT v=spf1 a:a.test -all",
    "loop.test TXT v=spf1 include:loop.test -all",
    "fail.test TXT v=spf1 a:dead.test -all",
    "dead.test FAILED",
    "void.test TXT v=spf1 a:v1.test a:v2.test a:v3.test ip4:192.0.2.1 -all",
    "v1.test TXT x",
    "ten.test TXT v=spf1 a:a.test a:a.test a:a.test a:a.test a:a.test a:a.test a:a.test a:a.test a:a.test a:a.test "
    "ip4:198.51.100.1 -all",
    "more.test TXT v=spf1 a:a.test a:a.test a:a.test a:a.test a:a.test include:ten.test -all",
    "later.test LATER",
    "later.test TXT v=spf1 a:later2.test -all",
    "later2.test LATER",
    "later2.test A 192.0.2.1",
    NULL,
};

static void check(const char *domain, const char *client, bool whole, enum spf_result result, unsigned lookups)
{
    static struct zone z;
    z = (struct zone){.lines = zone};
    struct spf_question q = {.client = zone_address(client),
                             .domain = pr_slice_str(domain),
                             .local = PR_SLICE_LIT("joe-list"),
                             .ask = zone_ask,
                             .data = &z,
                             .whole = whole};
    struct spf_answer a;
    unsigned rounds = 0;
    do
        pr_spf_check(&q, &a);
    while (a.result == SPF_PENDING && ++rounds < 10);
    if (a.result != result || a.lookups != lookups)
        fail_msg("%s from %s: %s (%s), %u look-ups", domain, client, pr_spf_result_names[a.result], a.why, a.lookups);
}

static void test_evaluation(void **state)
{
    static const struct {
        const char *domain, *client;
        enum spf_result result;
        unsigned lookups;
    } cases[] = {
        {"absent.test", "192.0.2.1", SPF_NONE, 0},     {"test", "192.0.2.1", SPF_NONE, 0},
        {"other.test", "192.0.2.1", SPF_NONE, 0},      {"open.test", "192.0.2.1", SPF_NEUTRAL, 0},
        {"two.test", "192.0.2.1", SPF_PERMERROR, 0},   {"a.test", "192.0.2.1", SPF_PASS, 1},
        {"a.test", "192.0.2.2", SPF_FAIL, 1},          {"a.test", "2001:db8::1", SPF_PASS, 1},
        {"a.test", "2001:db8::2", SPF_FAIL, 1},        {"net.test", "192.0.2.200", SPF_PASS, 1},
        {"net.test", "192.0.3.1", SPF_NEUTRAL, 1},     {"net.test", "2001:db8:ffff::1", SPF_PASS, 1},
        {"net.test", "2001:db9::1", SPF_NEUTRAL, 1},   {"mx.test", "192.0.2.12", SPF_PASS, 1},
        {"mx.test", "192.0.2.13", SPF_SOFTFAIL, 1},    {"ptr.test", "192.0.2.9", SPF_PASS, 1},
        {"ptr.test", "192.0.2.10", SPF_FAIL, 1},       {"inc.test", "192.0.2.1", SPF_PASS, 2},
        {"inc.test", "192.0.2.200", SPF_PASS, 4},      {"inc.test", "198.51.100.1", SPF_FAIL, 4},
        {"none.test", "192.0.2.1", SPF_PERMERROR, 1},  {"red.test", "192.0.2.2", SPF_FAIL, 2},
        {"redall.test", "192.0.2.1", SPF_NEUTRAL, 0},  {"rednone.test", "192.0.2.1", SPF_PERMERROR, 1},
        {"macro.test", "192.0.2.1", SPF_PASS, 1},      {"macro.test", "192.0.2.2", SPF_FAIL, 1},
        {"loop.test", "192.0.2.1", SPF_PERMERROR, 11}, {"fail.test", "192.0.2.1", SPF_TEMPERROR, 1},
        {"dead.test", "192.0.2.1", SPF_TEMPERROR, 0},  {"void.test", "192.0.2.1", SPF_PERMERROR, 3},
        {"ten.test", "198.51.100.1", SPF_PASS, 10},    {"more.test", "198.51.100.1", SPF_PERMERROR, 11},
        {"more.test", "192.0.2.1", SPF_PASS, 1},       {"later.test", "192.0.2.1", SPF_PASS, 1},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        check(cases[i].domain, cases[i].client, false, cases[i].result, cases[i].lookups);
}

/* Counts what the record may need, whatever the client is. */
static void test_whole(void **state)
{
    (void)state;
    check("more.test", "192.0.2.1", true, SPF_FAIL, 16);
    check("inc.test", "192.0.2.1", true, SPF_FAIL, 4);
    check("void.test", "192.0.2.1", true, SPF_FAIL, 3);
    check("varies.test", "192.0.2.1", true, SPF_NEUTRAL, 7);
    check("loop.test", "192.0.2.1", true, SPF_PERMERROR, 61);
}

static void test_syntax(void **state)
{
    static const struct {
        const char *terms;
        bool good;
    } cases[] = {
        {"ip4:192.0.2.1", true},
        {"ip4:192.0.2.0/24", true},
        {"ip4:192.0.2.0/33", false},
        {"ip4:192.0.2.0/08", false},
        {"ip4:192.0.2", false},
        {"ip4:2001:db8::1", false},
        {"ip4", false},
        {"ip4:", false},
        {"ip6:2001:db8::/32", true},
        {"ip6:2001:db8::/129", false},
        {"ip6:192.0.2.1", false},
        {"all:x.test", false},
        {"a:x.test/24", true},
        {"a/24//64", true},
        {"a//64", true},
        {"a/24/64", false},
        {"a//129", false},
        {"a/", false},
        {"a:", false},
        {"a:x..", false},
        {"include", false},
        {"include:x.test", true},
        {"include:x.123", false},
        {"include:x", false},
        {"include:x.test/24", false},
        {"ipv4:192.0.2.1", false},
        {"+ -all", false},
        {"-ALL", true},
        {"redirect=x.test", true},
        {"redirect=", false},
        {"redirect=x.test redirect=y.test", false},
        {"exp=x.test exp=y.test", false},
        {"unknown=%{i}", true},
        {"unknown=%{z}", false},
        {"unknown=%", false},
        {"exists:%{d}", true},
        {"exists:%{d0}", false},
        {"exists:%{d2r-+}.x.test", true},
        {"exists:%{c}", false},
        {"exists:%{dx}", false},
        {"exists:%%.x.test", true},
        {"exists:%{d", false},
        {"a:x.test\t-all", false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        static struct zone z;
        char line[256];
        const char *lines[] = {line, NULL};
        /* The error is found although the first term matches. */
        (void)snprintf(line, sizeof line, "x.test TXT v=spf1 ip4:203.0.113.1 %s", cases[i].terms);
        z = (struct zone){.lines = lines};
        struct spf_question q = {
            .client = zone_address("203.0.113.1"), .domain = PR_SLICE_LIT("x.test"), .ask = zone_ask, .data = &z};
        struct spf_answer a;
        pr_spf_check(&q, &a);
        if (a.result != (cases[i].good ? SPF_PASS : SPF_PERMERROR))
            fail_msg("%s: %s (%s)", cases[i].terms, pr_spf_result_names[a.result], a.why);
    }
}

/* The proposed record is valid, covers the addresses, and keeps what was right. */
static void test_mend(void **state)
{
    static const struct {
        const char *first, *second, *mended;
        unsigned wrong;
    } cases[] = {
        {NULL, NULL, "v=spf1 ip4:192.0.2.7 ip6:2001:db8::7 ~all", 0},
        {"v=spf1", NULL, "v=spf1 ip4:192.0.2.7 ip6:2001:db8::7 ~all", 0},
        {"v=spf1 mx ipv4:192.0.2.1 IP4:192.0.2.7 -all", NULL, "v=spf1 ip4:192.0.2.7 ip6:2001:db8::7 mx -all", 1},
        {"v=spf1 redirect=x.test include:bad.test exp=x.test mx exp=y.test redirect=z.test", NULL,
         "v=spf1 ip4:192.0.2.7 ip6:2001:db8::7 exp=x.test mx redirect=x.test", 3},
        {"v=spf1 redirect=x.test mx -all", NULL, "v=spf1 ip4:192.0.2.7 ip6:2001:db8::7 mx -all", 0},
        {"v=spf1 mx redirect=x.test", NULL, "v=spf1 ip4:192.0.2.7 ip6:2001:db8::7 mx redirect=x.test", 0},
        {"v=spf1 a mx ?all", "v=spf1 mx include:x.test -all",
         "v=spf1 ip4:192.0.2.7 ip6:2001:db8::7 a mx include:x.test ?all", 0},
    };
    const struct in6_addr addrs[] = {zone_address("192.0.2.7"), zone_address("2001:db8::7")};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct pr_slice records[] = {pr_slice_str(cases[i].first), pr_slice_str(cases[i].second)};
        struct pr_buf out = {0};
        assert_int_equal(pr_spf_mend(records, (size_t)(records[0].len > 0) + (size_t)(records[1].len > 0), addrs, 2, PR_SLICE_LIT("include:bad.test"), &out),
                         cases[i].wrong);
        assert_string_equal(pr_buf_cstr(&out), cases[i].mended);
        pr_buf_fini(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_evaluation), cmocka_unit_test(test_whole),
                                       cmocka_unit_test(test_syntax), cmocka_unit_test(test_mend)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
