/* Routes, limits, destinations and trust of a loaded configuration; its life across threads. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "tests/unit/conf/load_fixture.h"
#include "common/conf/parse/value.h"

static const char yaml[] = "hostname: mail.example.com\n"
                           "ingress: {trusted_networks: [192.0.2.0/24, \"2001:db8::/32\"]}\n"
                           "routes:\n"
                           "  - {domain: Example.com, via: \"[Host.example]:2500\"}\n"
                           "  - {domain: .example.com, via: lmtp:unix:/Run/lmtp}\n"
                           "  - {domain: .deep.example.com, via: mx}\n"
                           "  - {domain: \"*\", via: smart.example:587}\n"
                           "limits:\n"
                           "  - {destination: big.example, rate: 100/s}\n"
                           "  - {destination: \"*\", connections: 7, recipients_per_message: 3}\n"
                           "  - {destination: .slow.example, connections: 1}\n"
                           "  - {destination: \"[host.example]:2500\", connections: 50}\n";

static void test_routes(void **state)
{
    (void)state;
    static const struct {
        const char *domain, *text, *destination;
    } rows[] = {
        {"example.com", "[host.example]:2500", "[host.example]:2500"},
        {"a.example.com", "lmtp:unix:/Run/lmtp", "lmtp:unix:/Run/lmtp"},
        {"a.b.example.com", "lmtp:unix:/Run/lmtp", "lmtp:unix:/Run/lmtp"},
        {"deep.example.com", "lmtp:unix:/Run/lmtp", "lmtp:unix:/Run/lmtp"},
        {"a.deep.example.com", "mx", "a.deep.example.com"},
        {"a.b.deep.example.com", "mx", "a.b.deep.example.com"},
        {"notexample.com", "smart.example:587", "smart.example:587"},
        {"com", "smart.example:587", "smart.example:587"},
        {"", "smart.example:587", "smart.example:587"},
        {"[192.0.2.1]", "smart.example:587", "smart.example:587"},
    };
    struct pr_config *c = load(yaml);
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_slice domain = pr_slice_str(rows[i].domain);
        assert_string_equal(pr_config_route(c, domain)->text, rows[i].text);
        assert_true(pr_slice_eq_str(pr_config_destination(c, domain), rows[i].destination));
    }
    assert_true(pr_config_route(c, PR_SLICE_LIT("x"))->mx_of_host);
    pr_config_unref(c);
}

static void test_limits(void **state)
{
    (void)state;
    struct pr_config *c = load(yaml);
    const struct pr_conf_limit *l = pr_config_limit(c, PR_SLICE_LIT("big.example"));
    assert_int_equal(l->rate.count, 100);
    assert_int_equal(l->rate.per_ms, 1000);
    assert_int_equal(l->connections, 7);            /* from "*", though that comes later */
    assert_int_equal(l->recipients_per_message, 3); /* from "*" */
    assert_int_equal(l->messages_per_connection, 100);
    l = pr_config_limit(c, PR_SLICE_LIT("a.slow.example"));
    assert_int_equal(l->connections, 1);
    assert_int_equal(l->rate.count, 0);
    l = pr_config_limit(c, PR_SLICE_LIT("[host.example]:2500"));
    assert_int_equal(l->connections, 50);
    l = pr_config_limit(c, PR_SLICE_LIT("other.example"));
    assert_string_equal(l->destination, "*");
    assert_int_equal(l->connections, 7);
    pr_config_unref(c);
}

static void test_built_in(void **state)
{
    (void)state;
    struct pr_config *c = load("hostname: mail.example.com\n");
    assert_int_equal(pr_config_route(c, PR_SLICE_LIT("x.example"))->kind, PR_ROUTE_MX);
    const struct pr_conf_limit *l = pr_config_limit(c, PR_SLICE_LIT("x.example"));
    assert_int_equal(l->connections, PR_CONF_AUTO);
    assert_int_equal(l->messages_per_connection, 100);
    assert_int_equal(l->recipients_per_message, 100);
    assert_int_equal(l->rate.count, 0);
    /* A list without "*" falls back to the built-in ones too. */
    pr_config_unref(c);
    c = load("hostname: mail.example.com\nlimits: [{destination: a.example, connections: 1}]\n"
             "routes: [{domain: a.example, via: mx}]\n");
    assert_int_equal(pr_config_limit(c, PR_SLICE_LIT("x.example"))->connections, PR_CONF_AUTO);
    assert_int_equal(pr_config_route(c, PR_SLICE_LIT("x.example"))->kind, PR_ROUTE_MX);
    pr_config_unref(c);
}

static bool trusted(const struct pr_config *c, const char *address)
{
    struct in6_addr a;
    assert_true(pr_conf_parse_address(pr_slice_str(address), &a));
    return pr_config_trusted(c, &a);
}

static void test_trusted(void **state)
{
    (void)state;
    struct pr_config *c = load(yaml);
    assert_true(trusted(c, "192.0.2.200"));
    assert_true(trusted(c, "::ffff:192.0.2.200"));
    assert_true(trusted(c, "2001:db8:1::1"));
    assert_false(trusted(c, "192.0.3.1"));
    assert_false(trusted(c, "127.0.0.1"));
    pr_config_unref(c);
    c = load("hostname: mail.example.com\n");
    assert_false(trusted(c, "127.0.0.1"));
    assert_false(trusted(c, "::1"));
    pr_config_unref(c);
}

/* U-labels, A-labels, any case. */
static void test_spellings(void **state)
{
    (void)state;
    static const char *const written[] = {"b\xc3\xbc" "cher.example", "B\xc3\x9c" "CHER.Example", "XN--BCHER-KVA.example"};
    static const char *const asked[] = {"b\xc3\xbc" "cher.example", "xn--bcher-kva.example"};
    for (size_t i = 0; i < PR_ARRAY_LEN(written); i++) {
        struct pr_buf b = {0};
        const char *d = written[i];
        pr_buf_printf(&b, "hostname: mail.example.com\nroutes: [{domain: %s, via: \"[h.example]:25\"}]\n", d);
        pr_buf_printf(&b, "limits: [{destination: .%s, connections: 3}]\nproviders: [{name: p, domains: [%s]}]\n", d, d);
        pr_buf_printf(&b, "delivery: {tls_policies: [{destination: %s, mode: required}]}\n", d);
        struct pr_config *c = load(pr_buf_cstr(&b));
        for (size_t k = 0; k < PR_ARRAY_LEN(asked); k++) {
            struct pr_slice domain = pr_slice_str(asked[k]);
            bool named;
            assert_string_equal(pr_config_route(c, domain)->text, "[h.example]:25");
            assert_string_equal(pr_config_provider(c, domain)->name, "p");
            assert_int_equal(pr_config_tls(c, domain, &named)->mode, PR_TLS_REQUIRED);
            pr_buf_clear(&b);
            pr_buf_printf(&b, "sub.%s", asked[k]);
            assert_int_equal(pr_config_limit(c, pr_buf_slice(&b))->connections, 3);
        }
        pr_config_unref(c);
        pr_buf_fini(&b);
    }
}

static void test_many_routes(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    pr_buf_str(&b, "hostname: mail.example.com\nroutes:\n");
    for (unsigned i = 0; i < 20000; i++)
        pr_buf_printf(&b, "- {domain: d%u.example, via: \"[h%u.example]:25\"}\n", i, i);
    struct pr_config *c = load(pr_buf_cstr(&b));
    assert_string_equal(pr_config_route(c, PR_SLICE_LIT("d19999.example"))->next_hop.host, "h19999.example");
    pr_config_unref(c);
    pr_buf_fini(&b);
}

static void test_shared(void **state)
{
    (void)state;
    struct pr_config *c = load(yaml), *second = pr_config_ref(c);
    assert_ptr_equal(c, second);
    pr_config_unref(c);
    assert_string_equal(second->hostname, "mail.example.com");
    pr_config_unref(second);
    pr_config_unref(NULL);
}

/* virtual(5): a line of its own makes a domain, unless the configuration names them. */
static void test_virtual_domains(void **state)
{
    static const char head[] = "hostname: mail.example.com\ningress: {own_domains: [own.example]}\ntables:\n  - name: v\n    entries: ["
                               "'Shop.example  anything', 'info@shop.example a@own.example', 'own.example x', 'bob x', '192.0.2.1 x', "
                               "'m\xc3\xbcller.example x', 'Colon.example: x', 'word.example:x', '\"quoted.example\" x']\n";
    (void)state;
    struct pr_buf b = {0};
    struct mail_rewrite_rules rules;
    pr_buf_printf(&b, "%srewrite: {virtual_aliases: [v]}\n", head);
    struct pr_config *c = load(pr_buf_cstr(&b));
    assert_int_equal(c->rewrite.n_virtual_domains, 5);
    assert_string_equal(c->rewrite.virtual_domains[2], "colon.example");
    assert_string_equal(c->rewrite.virtual_domains[0], "shop.example");
    pr_config_rewrite_rules(c, &rules);
    assert_int_equal(rules.role(rules.data, PR_SLICE_LIT("shop.example")), MAIL_DOMAIN_VIRTUAL);
    assert_int_equal(rules.role(rules.data, PR_SLICE_LIT("xn--mller-kva.example")), MAIL_DOMAIN_VIRTUAL);
    assert_int_equal(rules.role(rules.data, PR_SLICE_LIT("own.example")), MAIL_DOMAIN_OWN);
    assert_string_equal(rules.origin, "own.example"); /* the host name is none of ours */
    pr_config_unref(c);
    pr_buf_clear(&b);
    pr_buf_printf(&b, "%srewrite: {virtual_aliases: [v], virtual_domains: [other.example]}\n", head);
    c = load(pr_buf_cstr(&b));
    assert_int_equal(c->rewrite.n_virtual_domains, 1);
    pr_config_unref(c);
    pr_buf_fini(&b);
}

static void test_logins(void **state)
{
    (void)state;
    struct pr_config *c = load("ingress: {auth: {logins: [{login: ann@b\xc3\xbc""cher.example, tenant: a}, {login: Bob, tenant: b}]}}\n");
    assert_string_equal(pr_config_login(c, PR_SLICE_LIT("ann@xn--bcher-kva.example"))->marks.tenant, "a");
    assert_string_equal(pr_config_login(c, PR_SLICE_LIT("ann@B\xc3\x9c""CHER.example"))->marks.tenant, "a");
    assert_string_equal(pr_config_login(c, PR_SLICE_LIT("Bob"))->marks.tenant, "b");
    assert_null(pr_config_login(c, PR_SLICE_LIT("bob"))); /* may be somebody else */
    pr_config_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_routes),      cmocka_unit_test(test_limits),      cmocka_unit_test(test_built_in),
        cmocka_unit_test(test_trusted),     cmocka_unit_test(test_spellings), cmocka_unit_test(test_many_routes), cmocka_unit_test(test_shared),
        cmocka_unit_test(test_virtual_domains), cmocka_unit_test(test_logins),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
