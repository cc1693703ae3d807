/* What is set for tenants: limits, of which the lower one counts, quotas and lifetimes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/conf/tenant_terms.h"
#include "common/customers/objects.h"
#include "common/mail/envelope.h"
#include "load_fixture.h"

static void test_the_lower_limit_counts(void **state)
{
    static const struct {
        const char *tenant, *destination;
        unsigned connections;
        uint64_t rate, per_ms;
        bool by_tenant[2];
    } rows[] = {
        {"shop", "a.example", 3, 100, 3600000, {true, true}},
        {"shop", "slow.example", 2, 100, 3600000, {false, true}},
        {"news", "a.example", 4, 1, 1000, {false, true}},
        {"news", "slow.example", 2, 50, 60000, {false, false}},
        {"free", "a.example", 4, 0, 1000, {false, false}},
    };
    struct pr_config *c = load("limits:\n"
                               "  - {destination: \"*\", connections_per_tenant: 4}\n"
                               "  - {destination: slow.example, connections_per_tenant: 2, rate_per_tenant: 50/min}\n"
                               "tenants:\n"
                               "  - {name: \"*\", connections: 9, rate: 1/s, quota: 10/d}\n"
                               "  - {name: shop, connections: 3, rate: 100/h}\n"
                               "  - {name: free}\n");
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_tenant_share s;
        struct pr_tenant_terms terms;
        pr_config_tenant_terms(c, pr_slice_str(rows[i].tenant), NULL, &terms);
        pr_tenant_terms_share(c, &terms, pr_slice_str(rows[i].destination), &s);
        if (s.connections != rows[i].connections || s.rate.count != rows[i].rate || (s.rate.count != 0 && s.rate.per_ms != rows[i].per_ms) ||
            (s.by_tenant[0] != NULL) != rows[i].by_tenant[0] || (s.by_tenant[1] != NULL) != rows[i].by_tenant[1])
            fail_msg("%s at %s: %u, %u in %u ms", rows[i].tenant, rows[i].destination, s.connections, (unsigned)s.rate.count, (unsigned)s.rate.per_ms);
    }
    assert_int_equal(pr_config_tenant(c, PR_SLICE_LIT("news"))->quota.count, 10);
    assert_int_equal(pr_config_tenant(c, PR_SLICE_LIT("shop"))->quota.count, 0);
    pr_config_unref(c);
}

static void test_reserves(void **state)
{
    static const uint64_t reserves[] = {100, 2, 0, 0, 250};
    struct pr_config *c = load("tenants: [{name: a, quota: 1000/d}, {name: b, quota: 11/h}, {name: c, quota: 1/d},\n"
                               "  {name: d, quota: 1000/d, quota_reserve: 0%}, {name: e, quota: 1000/d, quota_reserve: 25%}]\n");
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(reserves); i++)
        assert_int_equal(pr_config_tenant_reserve(&c->tenants[i]), reserves[i]);
    pr_config_unref(c);
}

static void test_who_has_a_reserve_from_the_start(void **state)
{
    struct pr_config *c = load("tenants: [{name: \"*\", quota: 20/d}, {name: a, quota: 20/d, quota_reserve: 10%}]\n"
                               "ingress: {auth: {logins: [{login: app, tenant: b, class: transactional}]}}\n");
    struct pr_buf shown = {0};
    struct pr_tenant_terms t;
    (void)state;
    pr_config_show(c, 0, &shown);
    struct pr_config *again = load(pr_buf_cstr(&shown));
    for (const char *name = "abc"; *name != '\0'; name++) {
        pr_config_tenant_terms(again, pr_slice(name, 1), NULL, &t);
        assert_int_equal(t.reserve_if_used, *name == 'c');
    }
    pr_buf_fini(&shown);
    pr_config_unref(again);
    pr_config_unref(c);
}

static void test_lifetimes(void **state)
{
    static const struct {
        const char *tenant;
        unsigned class_;
        uint64_t minutes;
    } rows[] = {
        {"shop", MAIL_CLASS_TRANSACTIONAL, 1}, {"shop", MAIL_CLASS_BULK, 2},     {"news", MAIL_CLASS_TRANSACTIONAL, 3},
        {"news", MAIL_CLASS_NORMAL, 4},        {"other", MAIL_CLASS_NORMAL, 4},
    };
    struct pr_config *c = load("queue:\n"
                               "  lifetime: 4m\n"
                               "  lifetimes:\n"
                               "    - {tenant: shop, class: transactional, lifetime: 1m}\n"
                               "    - {tenant: shop, lifetime: 2m}\n"
                               "    - {class: transactional, lifetime: 3m}\n");
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        assert_int_equal(pr_config_lifetime(c, pr_slice_str(rows[i].tenant), rows[i].class_), rows[i].minutes * 60000);
    pr_config_unref(c);
}

static void test_the_file_wins_against_a_stored_tenant(void **state)
{
    const struct cust_tenant stored = {.connections = 20, .quota = {500, 3600000}};
    struct pr_config *c = load("tenants: [{name: \"*\", connections: 9, rate: 1/s}, {name: shop, connections: 3}]\n"
                               "queue: {lifetime: 4m, lifetimes: [{tenant: news, class: bulk, lifetime: 2m}, {class: normal, lifetime: 3m}]}\n");
    struct pr_tenant_terms t;
    struct pr_buf where = {0};
    (void)state;
    pr_config_tenant_terms(c, PR_SLICE_LIT("shop"), &stored, &t);
    assert_true(t.limits.connections == 3 && t.limits.quota.count == 0 && !t.stored[TERM_CONNECTIONS]);
    pr_config_tenant_terms(c, PR_SLICE_LIT("news"), &stored, &t);
    assert_true(t.limits.connections == 20 && t.limits.rate.count == 1 && pr_config_tenant_reserve(&t.limits) == 50);
    pr_tenant_terms_where(c, &t, TERM_QUOTA, &where);
    pr_tenant_terms_where(c, &t, TERM_RATE, &where);
    assert_non_null(strstr(pr_buf_cstr(&where), "quota of the stored tenanttenants[].rate, "));
    assert_int_equal(pr_config_tenant_lifetime(c, PR_SLICE_LIT("news"), MAIL_CLASS_BULK, 7), 120000);
    assert_int_equal(pr_config_tenant_lifetime(c, PR_SLICE_LIT("news"), MAIL_CLASS_NORMAL, 7), 7);
    assert_int_equal(pr_config_tenant_lifetime(c, PR_SLICE_LIT("news"), MAIL_CLASS_NORMAL, 0), 180000);
    assert_int_equal(pr_config_tenant_lifetime(c, PR_SLICE_LIT("shop"), MAIL_CLASS_BULK, 7), 240000);
    const struct pr_slice none = PR_SLICE_LIT(""), pool = PR_SLICE_LIT("slow");
    assert_true(pr_slice_eq(pr_config_tenant_pool(c, PR_SLICE_LIT("news"), none, none, pool), pool));
    assert_true(pr_slice_eq(pr_config_tenant_pool(c, PR_SLICE_LIT("shop"), none, none, pool), none));
    pr_buf_fini(&where);
    pr_config_unref(c);
}

static void test_errors(void **state)
{
    static const struct {
        const char *yaml, *says;
    } rows[] = {
        {"tenants: [{name: a, quota: 5/s}]\n", "a quota is for an hour or a day"},
        {"tenants: [{name: a, quota: 5/d}, {name: a}]\n", "a"},
        {"queue: {lifetimes: [{lifetime: 5m}]}\n", "needs a class or a tenant"},
        {"queue: {lifetimes: [{class: bulk, lifetime: 5m}, {class: bulk, lifetime: 6m}]}\n", "there is a lifetime for this"},
        {"queue: {lifetimes: [{class: urgent, lifetime: 5m}]}\n", "transactional"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        struct pr_buf b = {0};
        int rc = pr_config_parse(pr_slice_str(rows[i].yaml), "t.yaml", &c, &e);
        pr_conf_errors_render(e, &b);
        bool wrong = rc == PR_EPARSE || (rc == PR_OK && e->n_faults > 0); /* with a fault a daemon starts all the same */
        if (!wrong || strstr(pr_buf_cstr(&b), rows[i].says) == NULL)
            fail_msg("%s: %s", rows[i].yaml, pr_buf_cstr(&b));
        pr_conf_errors_free(e);
        pr_config_unref(c);
        pr_buf_fini(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_lower_limit_counts),
        cmocka_unit_test(test_reserves), cmocka_unit_test(test_who_has_a_reserve_from_the_start),
        cmocka_unit_test(test_lifetimes),
        cmocka_unit_test(test_the_file_wins_against_a_stored_tenant),
        cmocka_unit_test(test_errors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
