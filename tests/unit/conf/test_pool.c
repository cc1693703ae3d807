/* Sources, pools, TLS policies and logins of a loaded configuration: who gets what. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <stdio.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "tests/unit/conf/load_fixture.h"

static const char yaml[] = "hostname: mail.example.com\n"
                           "sources:\n"
                           "  - {name: a, ipv4: 192.0.2.1}\n"
                           "  - {name: b, ipv4: 192.0.2.2}\n"
                           "  - {name: c, ipv6: \"2001:db8::3\", ehlo: c.example.com}\n"
                           "pools:\n"
                           "  - {name: main, sources: [\"a:3\", b], senders: [example.com, .example.com]}\n"
                           "  - {name: news, sources: [b, c], tenants: [marketing]}\n"
                           "  - {name: vip, sources: [c]}\n"
                           "  - {name: default, sources: [a]}\n"
                           "routes:\n"
                           "  - {domain: big.example, via: mx, pool: vip}\n"
                           "  - {domain: box.example, via: \"lmtp:[127.0.0.1]:24\"}\n";

static void test_rules(void **state)
{
    static const struct {
        const char *pool, *sender, *tenant, *domains[2], *drawn; /* the beginning */
    } rows[] = {
        {"", "example.com", "", {"x.example"}, "main/"},
        {"", "a.example.com", "marketing", {"x.example"}, "main/"}, /* the sender's domain comes first */
        {"", "other.example", "marketing", {"x.example"}, "news/"},
        {"", "", "", {"x.example"}, "default/a"},
        {"vip", "example.com", "", {"x.example"}, "vip/c"},          /* asked for */
        {"default", "example.com", "", {"x.example"}, "main/"},      /* not asked for */
        {"nosuch", "", "", {"x.example"}, "default/a"},
        {"", "", "", {"x.example", "big.example"}, "default/a,vip/c"},
        {"vip", "", "", {"big.example"}, "vip/c"},
    };
    struct pr_config *c = load(yaml);
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_slice domains[2] = {pr_slice_str(rows[i].domains[0]), pr_slice_str(rows[i].domains[1])};
        struct pr_pool_ask ask = {.pool = pr_slice_str(rows[i].pool), .sender_domain = pr_slice_str(rows[i].sender),
                                  .tenant = pr_slice_str(rows[i].tenant), .domains = domains,
                                  .n_domains = rows[i].domains[1] == NULL ? 1 : 2, .random = i};
        struct pr_buf out = {0};
        pr_config_draw(c, &ask, &out);
        if (!pr_slice_starts(pr_buf_slice(&out), pr_slice_str(rows[i].drawn)))
            fail_msg("row %zu: %s", i, pr_buf_cstr(&out));
        pr_buf_fini(&out);
    }
    pr_config_unref(c);
}

static void test_weights(void **state)
{
    struct pr_config *c = load(yaml);
    unsigned n[2] = {0};
    (void)state;
    for (uint64_t i = 0; i < 4000; i++) {
        struct pr_pool_ask ask = {.sender_domain = PR_SLICE_LIT("example.com"), .random = pr_hash_u64(i)};
        struct pr_buf out = {0};
        pr_config_draw(c, &ask, &out);
        n[pr_slice_eq_str(pr_buf_slice(&out), "main/a") ? 0 : 1]++;
        pr_buf_fini(&out);
    }
    assert_in_range(n[0], 2850, 3150);
    pr_config_unref(c);
}

static bool is_in_mask(void *data, const struct pr_conf_source *s) { return (*(unsigned *)data >> (s->name[0] - 'a') & 1) != 0; }

/* Every combination of weights and usable sources, for two addresses (a, b) and two relays (c, d). */
static void test_overflow_and_relays(void **state)
{
    static const struct {
        const char *domain;
        unsigned allowed;
    } routes[] = {{"x.example", 15}, {"smart.example", 3}, {"strict.example", 3}};
    (void)state;
    for (unsigned weighted = 1; weighted < 16; weighted++) {
        struct pr_buf text = {0};
        pr_buf_printf(&text,
                      "hostname: mail.example.com\n"
                      "sources: [{name: a, ipv4: 192.0.2.1}, {name: b, ipv4: 192.0.2.2},\n"
                      "  {name: c, via: '[c.example]'}, {name: d, via: '[d.example]'}]\n"
                      "pools: [{name: default, sources: ['a:%u', 'b:%u', 'c:%u', 'd:%u']}]\n"
                      "routes: [{domain: smart.example, via: '[c.example]'},\n"
                      "  {domain: strict.example, via: mx, tls: {mode: verified}}]\n",
                      weighted & 1, weighted & 2, weighted & 4, weighted & 8);
        struct pr_config *c = load(pr_buf_cstr(&text));
        for (unsigned i = 0; i < 16 * 3 * 20; i++) {
            unsigned usable = i % 16, allowed = routes[i % 3].allowed, open = usable & allowed;
            unsigned right = (open & weighted) != 0 ? open & weighted : open != 0 ? open & -open : allowed;
            pr_buf_clear(&text);
            pr_config_draw(c, &(struct pr_pool_ask){.random = pr_hash_u64(i)}, &text);
            struct pr_slice domain = pr_slice_str(routes[i % 3].domain);
            assert_true(is_in_mask(&right, pr_config_source(c, pr_buf_slice(&text), domain, is_in_mask, &usable)));
        }
        pr_buf_fini(&text);
        pr_config_unref(c);
    }
}

/* The text is a name in the queue, and no name is longer than 255. */
static void test_many_pools(void **state)
{
    enum { POOLS = 20, DOMAINS = 400 };
    struct pr_buf text = {0}, out = {0};
    struct pr_slice domains[DOMAINS];
    char names[DOMAINS][24];
    (void)state;
    pr_buf_str(&text, "hostname: mail.example.com\nsources: [{name: a, ipv4: 192.0.2.1}]\npools:\n");
    for (unsigned i = 0; i < POOLS; i++)
        pr_buf_printf(&text, "  - {name: a-pool-with-a-long-name-%u, sources: [a]}\n", i);
    pr_buf_str(&text, "routes:\n");
    for (unsigned i = 0; i < DOMAINS; i++) {
        (void)snprintf(names[i], sizeof names[i], "d%u.example", i);
        domains[i] = pr_slice_str(names[i]);
        pr_buf_printf(&text, "  - {domain: %s, via: mx, pool: a-pool-with-a-long-name-%u}\n", names[i], i % POOLS);
    }
    struct pr_config *c = load(pr_buf_cstr(&text));
    const struct pr_pool_ask ask = {.domains = domains, .n_domains = DOMAINS};
    pr_config_draw(c, &ask, &out);
    assert_in_range(out.len, 200, 255);
    assert_true(pr_slice_starts(pr_buf_slice(&out), PR_SLICE_LIT(",a-pool-with-a-long-name-0/a,a-pool-with-a-long-name-1/a")));
    pr_config_unref(c);
    pr_buf_fini(&text);
    pr_buf_fini(&out);
}

static bool has(void *data, const struct pr_conf_source *s)
{
    return strstr(data, s->name) != NULL;
}

static void test_sources(void **state)
{
    static const struct {
        const char *drawn, *domain, *there, *source; /* NULL: none */
    } rows[] = {
        {"main/b", "x.example", "abc", "b"},
        {"main/b", "x.example", "ac", "a"},    /* another source of the pool is used instead */
        {"main/b", "x.example", "c", "b"},     /* there is no other: the mail waits for its own source */
        {"main/b,vip/c", "big.example", "abc", "c"},
        {"main/b", "big.example", "abc", "c"}, /* the route got its pool later */
        {"main/c", "x.example", "ab", NULL},   /* no longer in the pool: any source of the pool is used */
        {"gone/x", "x.example", "abc", "a"},   /* no such pool: default */
        {"", "x.example", "abc", "a"},
        {",vip/c", "x.example", "abc", "a"},
    };
    struct pr_config *c = load(yaml);
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        const struct pr_conf_source *s = pr_config_source(c, pr_slice_str(rows[i].drawn), pr_slice_str(rows[i].domain), has,
                                                          (void *)(uintptr_t)rows[i].there);
        assert_non_null(s);
        if (rows[i].source != NULL && strcmp(s->name, rows[i].source) != 0)
            fail_msg("row %zu: %s", i, s->name);
    }
    assert_null(pr_config_source(c, PR_SLICE_LIT("main/b"), PR_SLICE_LIT("box.example"), has, (void *)(uintptr_t)"abc"));
    pr_config_unref(c);
    c = load("hostname: mail.example.com\n");
    assert_null(pr_config_source(c, PR_SLICE_LIT("main/b"), PR_SLICE_LIT("x.example"), has, (void *)(uintptr_t)"abc"));
    pr_config_unref(c);
}

/* Mail of a source that has left its pool is spread over the others by weight, even if all of it is for one domain. */
static void test_spread(void **state)
{
    static const char before[] = "hostname: mail.example.com\n"
                                 "sources: [{name: a, ipv4: 192.0.2.1}, {name: b, ipv4: 192.0.2.2}, {name: c, ipv4: 192.0.2.3}]\n"
                                 "pools: [{name: default, sources: [a, b, c]}]\n";
    static const char after[] = "hostname: mail.example.com\n"
                                "sources: [{name: a, ipv4: 192.0.2.1}, {name: b, ipv4: 192.0.2.2}, {name: c, ipv4: 192.0.2.3}]\n"
                                "pools: [{name: default, sources: [\"a:3\", b]}]\n";
    struct pr_config *old = load(before), *new = load(after);
    unsigned n[2] = {0};
    (void)state;
    for (uint64_t i = 0; i < 3000; i++) {
        struct pr_pool_ask ask = {.random = pr_hash_u64(i)};
        struct pr_buf out = {0};
        pr_config_draw(old, &ask, &out);
        struct pr_slice drawn = pr_buf_slice(&out);
        if (pr_slice_starts(drawn, PR_SLICE_LIT("default/c"))) {
            const struct pr_conf_source *s = pr_config_source(new, drawn, PR_SLICE_LIT("d.example"), has, (void *)(uintptr_t)"abc");
            assert_ptr_equal(s, pr_config_source(new, drawn, PR_SLICE_LIT("d.example"), has, (void *)(uintptr_t)"abc"));
            n[s->name[0] == 'a' ? 0 : 1]++;
        }
        pr_buf_fini(&out);
    }
    assert_in_range(n[0] * 100 / (n[0] + n[1]), 65, 85);
    pr_config_unref(old);
    pr_config_unref(new);
}

static void test_empty_pool(void **state)
{
    struct pr_config *c = load("hostname: mail.example.com\nsources: [{name: a, ipv4: 192.0.2.1}]\n"
                               "pools: [{name: default, sources: [a]}, {name: empty, sources: [], senders: [x.example]}]\n");
    struct pr_pool_ask ask = {.sender_domain = PR_SLICE_LIT("x.example")};
    struct pr_buf out = {0};
    (void)state;
    pr_config_draw(c, &ask, &out);
    const struct pr_conf_source *s = pr_config_source(c, pr_buf_slice(&out), PR_SLICE_LIT("d.example"), has, (void *)(uintptr_t)"a");
    assert_non_null(s);
    assert_null(s->ipv4);
    assert_null(s->ipv6);
    pr_buf_fini(&out);
    pr_config_unref(c);
}

static void test_manners(void **state)
{
    static const char text[] = "hostname: mail.example.com\n"
                               "delivery:\n"
                               "  tls: required\n"
                               "  tls_ca_file: /dev/null\n"
                               "  tls_policies:\n"
                               "    - {destination: .bank.example, mode: verified, names: [.bank.example]}\n"
                               "    - {destination: \"[old.example]:25\", mode: none}\n"
                               "  credentials:\n"
                               "    - {next_hop: \"smtps:[smart.example]\", login: us, password_file: /dev/null}\n"
                               "  fallback_relays: [\"[old.example]:25\"]\n"
                               "routes:\n"
                               "  - {domain: \"*\", via: \"smtps:[smart.example]\", fallback: [mx, \"[old.example]:465\"]}\n";
    struct pr_config *c = load(text);
    bool named;
    (void)state;
    assert_int_equal(pr_config_tls(c, PR_SLICE_LIT("x.example"), &named)->mode, PR_TLS_REQUIRED);
    assert_false(named);
    const struct pr_conf_tls *t = pr_config_tls(c, PR_SLICE_LIT("www.bank.example"), &named);
    assert_true(named && t->mode == PR_TLS_VERIFIED && t->n_names == 1);
    assert_string_equal(t->ca_file, "/dev/null");
    assert_int_equal(pr_config_tls(c, PR_SLICE_LIT("[old.example]:25"), &named)->mode, PR_TLS_NONE);
    const struct pr_conf_route *r = pr_config_route(c, PR_SLICE_LIT("x.example"));
    assert_true(r->implicit_tls && r->next_hop.port == 465 && r->n_fallback == 2);
    assert_int_equal(r->fallback[0].kind, PR_ROUTE_MX);
    assert_true(r->fallback[1].implicit_tls);
    const struct pr_conf_credentials *l = pr_config_credentials(c, pr_slice_str(r->text));
    assert_non_null(l);
    assert_true(strcmp(l->login, "us") == 0 && l->n_mechanisms == 3 && !l->in_clear);
    assert_null(pr_config_credentials(c, PR_SLICE_LIT("[old.example]:25")));
    pr_config_unref(c);
}

static void test_relays_for_blocked_mail(void **state)
{
    static const char text[] = "hostname: mail.example.com\n"
                               "delivery: {when_blocked: [\"[relay.example]:587\"]}\n"
                               "routes:\n"
                               "  - {domain: own.example, via: mx, when_blocked: [\"[other.example]\"]}\n"
                               "  - {domain: none.example, via: mx, when_blocked: []}\n"
                               "  - {domain: box.example, via: \"lmtp:[127.0.0.1]:24\"}\n";
    static const struct {
        const char *domain, *relay;
    } rows[] = {{"x.example", "[relay.example]:587"}, {"own.example", "[other.example]"}, {"none.example", NULL}, {"box.example", NULL}};
    struct pr_config *c = load(text);
    struct pr_slice hop;
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        size_t n;
        const struct pr_conf_route *list = pr_config_when_blocked(c, pr_config_route(c, pr_slice_str(rows[i].domain)), &n);
        assert_int_equal(n, rows[i].relay != NULL);
        if (n > 0)
            assert_string_equal(list[0].text, rows[i].relay);
    }
    assert_int_equal(pr_config_next_hop(c, PR_SLICE_LIT("[RELAY.example]:587"), &hop), 0);
    assert_true(pr_slice_eq_str(hop, "[relay.example]:587"));
    assert_int_equal(c->delivery.blocked_after_ms, 600000);
    assert_string_equal(c->delivery.blocked_classes[0], "transactional");
    pr_config_unref(c);
}

static void test_errors(void **state)
{
    static const struct {
        const char *text, *error;
    } rows[] = {
        {"sources: [{name: a}]\n", "has no address"},
        {"sources: [{name: \"a/b\", ipv4: 192.0.2.1}]\n", "not a valid source name"},
        {"sources: [{name: a, ipv4: \"::1\"}]\n", "not an IPv4 address"},
        {"pools: [{name: p, sources: [a]}]\n", "there is no source"},
        {"sources: [{name: a, ipv4: 192.0.2.1}]\npools: [{name: p, sources: [\"a:1001\"]}]\n", "not a source with a valid weight"},
        {"sources: [{name: a, ipv4: 192.0.2.1}]\npools: [{name: p, sources: [\"a:0\"]}]\n", "all sources of this pool have weight 0"},
        {"sources: [{name: a, via: mx}]\n", "not a valid relay"},
        {"sources: [{name: a, via: \"lmtp:[b.example]:24\"}]\n", "not a valid relay"},
        {"sources: [{name: a, via: \"[b.example]\", warmup: {start: 2027-01-04}}]\n", "has no warm-up"},
        {"sources: [{name: a, via: \"[b.example]\", gateway: true}]\n", "needs an address"},
        {"sources: [{name: a, ipv4: 192.0.2.1, daily_cap: 5}]\n", "is not a relay"},
        {"routes: [{domain: x.example, via: mx, pool: p}]\n", "there is no pool"},
        {"providers: [{name: other, domains: [x.example]}]\n", "not a valid provider name"},
        {"providers: [{name: p}]\n", "domains"},
        {"delivery: {when_blocked: [mx]}\n", "not a valid relay"},
        {"routes: [{domain: x.example, via: mx, when_blocked: [\"[a.example]:25\", \"lmtp:[b.example]:24\"]}]\n", "not a valid relay"},
        {"providers: [{name: p, domains: [x.example]}, {name: q, domains: [x.example]}]\n", "a domain of the provider p already"},
        {"delivery: {tls_policies: [{destination: x.example, mode: verified, certificate: /dev/null}]}\n", "without its key"},
        {"delivery: {credentials: [{next_hop: \"[a.example]:25\", password_file: /x}], tls_policies: [{destination: "
         "\"[a.example]:25\", mode: none}]}\n", "a login, but no TLS"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        struct pr_buf b = {0};
        assert_int_equal(pr_config_parse(pr_slice_str(rows[i].text), "t.yaml", &c, &e), PR_EPARSE);
        pr_conf_errors_render(e, &b);
        if (strstr(pr_buf_cstr(&b), rows[i].error) == NULL)
            fail_msg("row %zu: %s", i, pr_buf_cstr(&b));
        pr_buf_fini(&b);
        pr_conf_errors_free(e);
    }
}

static void test_providers(void **state)
{
    static const struct {
        const char *destination, *provider;
    } rows[] = {
        {"gmail.example", "big"}, {"x.gmail.example", NULL}, {"a.google.example", "big"}, {"google.example", NULL},
        {"corp.google.example", "corp"}, {"[relay.google.example]:25", NULL}, {"x.example", NULL},
    };
    struct pr_config *c = load("providers:\n"
                               "  - {name: big, domains: [gmail.example, .google.example]}\n"
                               "  - {name: corp, domains: [corp.google.example]}\n");
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        const struct pr_conf_provider *p = pr_config_provider(c, pr_slice_str(rows[i].destination));
        if (rows[i].provider == NULL)
            assert_null(p);
        else
            assert_string_equal(p->name, rows[i].provider);
    }
    assert_ptr_equal(pr_config_provider_named(c, PR_SLICE_LIT("corp")), &c->providers[1]);
    assert_null(pr_config_provider_named(c, PR_SLICE_LIT("x")));
    pr_config_unref(c);
}

static bool has_last_ones(void *data, const struct pr_conf_source *source)
{
    ++*(unsigned *)data;
    return strlen(source->name) == 5 && strncmp(source->name, "s98", 3) >= 0;
}

static void test_ten_thousand(void **state)
{
    struct pr_buf text = {0}, drawn = {0};
    struct pr_map substitutes;
    (void)state;
    pr_buf_str(&text, "hostname: mail.example.com\nsources:\n");
    for (unsigned i = 0; i < 10000; i++)
        pr_buf_printf(&text, "- {name: s%u, ipv4: 10.0.%u.%u}\n", i, i / 256, i % 256);
    pr_buf_str(&text, "pools:\n- name: default\n  sources:\n  - s0:1000\n");
    for (unsigned i = 1; i < 10000; i++)
        pr_buf_printf(&text, "  - s%u\n", i);
    struct pr_config *c = load(pr_buf_cstr(&text));
    pr_map_init(&substitutes, 0);
    for (unsigned at = 0; at < 10999; at++) {
        unsigned asked = 0;
        pr_buf_clear(&drawn);
        pr_buf_clear(&text);
        pr_config_draw(c, &(struct pr_pool_ask){.random = at}, &drawn);
        pr_buf_printf(&text, "default/s%u,", at < 1000 ? 0 : at - 999);
        assert_true(pr_slice_starts(pr_buf_slice(&drawn), pr_buf_slice(&text)));
        if (at >= 10000 || at % 10 != 0)
            continue;
        /* One source in fifty is left: it is found without asking all. */
        const struct pr_conf_source *s = pr_config_source(c, pr_buf_slice(&drawn), PR_SLICE_LIT("x.example"), has_last_ones, &asked);
        assert_in_range(asked, 2, 1001);
        assert_true(has_last_ones(&asked, s));
        (void)pr_map_put_str(&substitutes, pr_slice_str(s->name), c);
    }
    assert_in_range(pr_map_count(&substitutes), 100, 200);
    pr_map_fini(&substitutes);
    pr_config_unref(c);
    pr_buf_fini(&text);
    pr_buf_fini(&drawn);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rules), cmocka_unit_test(test_ten_thousand),   cmocka_unit_test(test_weights),
        cmocka_unit_test(test_overflow_and_relays), cmocka_unit_test(test_many_pools), cmocka_unit_test(test_sources), cmocka_unit_test(test_spread), cmocka_unit_test(test_empty_pool),
        cmocka_unit_test(test_manners), cmocka_unit_test(test_relays_for_blocked_mail), cmocka_unit_test(test_errors),
        cmocka_unit_test(test_providers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
