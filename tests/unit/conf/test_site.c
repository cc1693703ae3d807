/* Which destination a domain's mail has when its mail exchangers are known, and which limits count there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/site.h"
#include "common/conf/load.h"
#include "common/mail/site.h"

static struct pr_config *load(const char *text)
{
    struct pr_config *c = NULL;
    struct pr_conf_errors *e = NULL;
    if (pr_config_parse(pr_slice_str(text), "t.yaml", &c, &e) != 0) {
        struct pr_buf b = {0};
        pr_conf_errors_render(e, &b);
        fail_msg("%s", pr_buf_cstr(&b));
    }
    pr_conf_errors_free(e);
    return c;
}

static void check(const struct pr_config *c, const char *domain, const char *exchangers, const char *destination, unsigned connections)
{
    struct pr_slice hosts[8], rest = pr_slice_str(exchangers);
    struct pr_buf site = {0}, out = {0};
    size_t n = 0;
    while (rest.len > 0)
        hosts[n++] = pr_slice_cut(rest, ' ', &rest);
    pr_mail_site_name(hosts, n, &site);
    if (pr_config_by_site(c, pr_slice_str(domain)))
        pr_config_site(c, pr_slice_str(domain), pr_buf_slice(&site), hosts, n, &out);
    else
        pr_buf_add(&out, pr_config_destination(c, pr_slice_str(domain)));
    if (!pr_slice_eq_str(pr_buf_slice(&out), destination))
        fail_msg("%s goes to %s", domain, pr_buf_cstr(&out));
    assert_int_equal(pr_config_limit(c, pr_buf_slice(&out))->connections, connections);
    pr_buf_fini(&site);
    pr_buf_fini(&out);
}

static void test_limits_merge_from_general_to_special(void **state)
{
    struct pr_config *c = load("limits:\n"
                               "  - {destination: \"*\", connections: 5, rate: 7/s}\n"
                               "  - {destination: \"mx:*\", connections: 9, messages_per_connection: 3}\n"
                               "  - {destination: \"mx:mx.own.example\", recipients_per_message: 4}\n"
                               "  - {destination: big, connections: 40, rate: 30/s}\n"
                               "  - {destination: small.example, connections: 2}\n"
                               "  - {destination: vip.big.example, rate_per_tenant: 1/s}\n"
                               "providers:\n"
                               "  - {name: big, domains: [big.example, .big.example, \"mx:.mx.big.example\"]}\n"
                               "routes:\n"
                               "  - {domain: relayed.example, via: \"[relay.example]:25\"}\n");
    (void)state;
    check(c, "a.example", "mx.host.example", "mx:mx.host.example", 9);
    check(c, "a.example", "mx.own.example", "mx:mx.own.example", 9);
    check(c, "a.example", "a1.mx.big.example b1.mx.big.example", "big", 40);
    check(c, "a.example", "a1.mx.big.example mx.host.example", "mx:mx.host.example~48348bff", 9);
    check(c, "big.example", "anywhere.example", "big", 40);
    check(c, "small.example", "mx.host.example", "small.example", 2);
    check(c, "relayed.example", "mx.host.example", "[relay.example]:25", 5);
    check(c, "[192.0.2.1]", "", "[192.0.2.1]", 5);
    const struct pr_conf_limit *own = pr_config_limit(c, PR_SLICE_LIT("mx:mx.own.example"));
    assert_int_equal(own->recipients_per_message, 4);
    assert_int_equal(own->messages_per_connection, 3);
    assert_int_equal(own->rate.count, 7);
    const struct pr_conf_limit *vip = pr_config_limit(c, PR_SLICE_LIT("vip.big.example"));
    struct pr_buf where = {0};
    assert_int_equal(vip->connections, 40);
    assert_int_equal(vip->rate.count, 30);
    assert_true(pr_config_limit_where(c, vip, "limits[].rate", &where));
    assert_string_equal(pr_buf_cstr(&where), "t.yaml:5");
    pr_buf_fini(&where);
    assert_string_equal(pr_config_provider(c, PR_SLICE_LIT("big"))->name, "big");
    pr_config_unref(c);
}

static void test_providers_alone_group_only_their_own(void **state)
{
    struct pr_config *c = load("provider_file: none\nconnections: fixed\nproviders: [{name: big, domains: [\"mx:.mx.big.example\"]}]\n");
    (void)state;
    check(c, "a.example", "a1.mx.big.example", "big", 20);
    check(c, "a.example", "mx.host.example", "a.example", 20);
    pr_config_unref(c);
}

/* Destinations have no letter case, so the limits of one find it however its provider is written. */
static void test_name_of_provider_in_capitals(void **state)
{
    struct pr_config *c = load("limits: [{destination: Big, connections: 4}]\n"
                               "providers: [{name: BIG, domains: [big.example, \"mx:.mx.big.example\"]}]\n");
    (void)state;
    check(c, "a.example", "a1.mx.big.example", "big", 4);
    assert_string_equal(pr_config_provider(c, PR_SLICE_LIT("big"))->name, "BIG");
    pr_config_unref(c);
}

static void test_without_such_settings_domains_are_destinations(void **state)
{
    struct pr_config *c = load("provider_file: none\nlimits: [{destination: \"*\", connections: 5}]\nproviders: [{name: big, domains: [big.example]}]\n");
    (void)state;
    check(c, "a.example", "mx.host.example", "a.example", 5);
    check(c, "big.example", "mx.big.example", "big.example", 5);
    assert_null(pr_config_provider(c, PR_SLICE_LIT("big")));
    pr_config_unref(c);
}

static void test_errors(void **state)
{
    static const char *const rows[] = {
        "limits: [{destination: \"mx:.big.example\"}]\n", "limits: [{destination: \"mx:\"}]\n",
        "limits: [{destination: \"mx:a b\"}]\n", "providers: [{name: p, domains: [\"mx:*\"]}]\n",
        "ingress: {own_domains: [\"mx:a.example\"]}\n",
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        if (pr_config_parse(pr_slice_str(rows[i]), "t.yaml", &c, &e) != PR_EPARSE)
            fail_msg("accepted: %s", rows[i]);
        pr_conf_errors_free(e);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_limits_merge_from_general_to_special),
        cmocka_unit_test(test_providers_alone_group_only_their_own),
        cmocka_unit_test(test_name_of_provider_in_capitals),
        cmocka_unit_test(test_without_such_settings_domains_are_destinations),
        cmocka_unit_test(test_errors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
