/* Which addresses and URLs a tenant's webhook may have. Nothing here opens a socket. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "common/base/alloc.h"
#include "common/sys/ip_text.h"
#include "scheduler/events/webhooks/guard.h"

#include <cmocka.h>

static const struct pr_conf_webhooks plain;

static struct in6_addr address_of(struct pr_slice text)
{
    struct in6_addr a;
    assert_true(pr_ip_parse(text, &a));
    return a;
}

static void expect(const struct pr_conf_webhooks *c, bool reached, const char *addresses)
{
    for (struct pr_slice rest = pr_slice_str(addresses); rest.len > 0;) {
        struct pr_slice text = pr_slice_cut(rest, ' ', &rest);
        const struct in6_addr a = address_of(text);
        if (sched_webhook_may_reach(c, &a) != reached)
            fail_msg("%.*s", PR_SLICE_ARG(text));
    }
}

static void test_only_public_addresses_are_reached(void **state)
{
    (void)state;
    expect(&plain, false,
           "0.0.0.0 0.255.255.255 10.0.0.0 10.255.255.255 100.64.0.0 100.127.255.255 127.0.0.1 127.255.255.254 "
           "169.254.0.0 169.254.255.255 172.16.0.0 172.31.255.255 192.0.0.192 192.168.0.0 192.168.255.255 198.18.0.0 "
           "198.19.255.255 224.0.0.1 239.255.255.255 240.0.0.0 255.255.255.255 168.63.129.16");
    expect(&plain, false, ":: ::1 fe80::1 fec0::1 fc00::1 fd12::254 ff02::1 100::1 2001::1 1fff::1 4000::1");
    expect(&plain, true,
           "1.0.0.0 9.255.255.255 11.0.0.0 100.63.255.255 100.128.0.0 126.255.255.255 128.0.0.0 169.253.255.255 "
           "169.255.0.0 172.15.255.255 172.32.0.0 192.167.255.255 192.169.0.0 223.255.255.255 192.0.2.1 2001:db8::1 "
           "2001:200::1 3ffe::1");
}

static void test_ipv4_inside_ipv6(void **state)
{
    (void)state;
    expect(&plain, false,
           "::ffff:127.0.0.1 ::ffff:a00:1 ::127.0.0.1 ::192.0.2.1 ::ffff:0:10.0.0.1 64:ff9b::127.0.0.1 "
           "64:ff9b::169.254.1.1 64:ff9b:1::192.0.2.1 2002:7f00:1::1 2002:c0a8:101::");
    expect(&plain, true, "::ffff:192.0.2.1 64:ff9b::192.0.2.1 2002:c000:201::1");
}

static void test_the_operator_allows_and_refuses(void **state)
{
    struct pr_cidr allowed[] = {{address_of(PR_SLICE_LIT("10.1.0.0")), 96 + 16},
                                {address_of(PR_SLICE_LIT("fd00::")), 16}};
    struct pr_cidr refused[] = {{address_of(PR_SLICE_LIT("10.1.2.0")), 96 + 24},
                                {address_of(PR_SLICE_LIT("192.0.2.0")), 96 + 24}};
    const struct pr_conf_webhooks c = {allowed, refused, PR_ARRAY_LEN(allowed), PR_ARRAY_LEN(refused), .ca_file = NULL};
    (void)state;
    expect(&c, true, "10.1.0.1 10.1.3.1 fd00::1 198.51.100.1");
    expect(&c, false, "10.2.0.1 10.1.2.1 fd01::1 127.0.0.1 192.0.2.1 64:ff9b::192.0.2.1 64:ff9b::10.1.0.1");
}

static void test_good_urls(void **state)
{
    static const struct {
        const char *url, *host;
        uint16_t port;
        bool is_address;
    } cases[] = {
        {"https://app.example", "app.example", 443, false},
        {"HTTP://App.example:81/a@b?c=d:e#f", "App.example", 81, false},
        {"http://1.app.example?x=/", "1.app.example", 80, false},
        {"https://192.0.2.1/", "192.0.2.1", 443, true},
        {"https://[2001:db8::1]:8443/", "2001:db8::1", 8443, true},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct webhook_server s;
        assert_null(sched_webhook_url_problem(&plain, pr_slice_str(cases[i].url), &s));
        assert_true(pr_slice_eq_str(s.host, cases[i].host));
        assert_int_equal(s.port, cases[i].port);
        assert_int_equal(s.is_address, cases[i].is_address);
    }
}

static void test_bad_urls(void **state)
{
    static const char bad[] =
        "|app.example|ftp://app.example|file:///etc/passwd|http:/app.example|http://|http:///app.example|http://:80|"
        "http://127.0.0.1|http://[::1]|http://[::ffff:7f00:1]|http://127.1|http://2130706433|http://0x7f.1|"
        "http://0x7f000001|http://0177.0.0.1|http://127.0.0.1.|http://%31%32%37.0.0.1|http://app.example@127.0.0.1|"
        "http://u:p@app.example|http://app.example\\@x|http://[192.0.2.1]|http://[2001:db8::1|http://[2001:db8::1]x|"
        "http://[2001:db8::1%25eth0]|http://[]|http://a..example|http://app.example:|http://app.example:0|"
        "http://app.example:65536|http://app.example/a b|http://app.example/\r\nX: y|http://b\xc3\xbc.example";
    char longest[WEBHOOK_URL_MAX + 1] = "https://app.example/";
    (void)state;
    for (struct pr_slice rest = PR_SLICE_LIT(bad); rest.ptr != NULL;) {
        struct pr_slice url = pr_slice_cut(rest, '|', &rest);
        if (sched_webhook_url_problem(&plain, url, NULL) == NULL)
            fail_msg("%.*s", PR_SLICE_ARG(url));
    }
    assert_non_null(sched_webhook_url_problem(&plain, PR_SLICE_LIT("http://app.example/\0"), NULL));
    memset(longest + strlen(longest), 'a', sizeof longest - strlen(longest));
    assert_null(sched_webhook_url_problem(&plain, pr_slice(longest, WEBHOOK_URL_MAX), NULL));
    assert_non_null(sched_webhook_url_problem(&plain, pr_slice(longest, sizeof longest), NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_public_addresses_are_reached),
        cmocka_unit_test(test_ipv4_inside_ipv6),
        cmocka_unit_test(test_the_operator_allows_and_refuses),
        cmocka_unit_test(test_good_urls),
        cmocka_unit_test(test_bad_urls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
