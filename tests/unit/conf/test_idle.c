/* Settings without an effect: each is said once, and what has an effect is not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"

#define SOURCES "sources: [{name: a, ipv4: 192.0.2.1}, {name: b, ipv4: 192.0.2.2}]\n"
#define VIA(hop) "routes: [{domain: \"*\", via: \"" hop "\"}]\n"
#define POOL SOURCES "pools: [{name: default, sources: [a, b]}]\n"
#define TLS(entry) "delivery: {tls_policies: [{" entry "}]}\n"
#define RATE(words) "ingress: {rates: [{limit: messages, rate: 5/h, " words "}]}\n"

static const struct {
    const char *yaml;
    const char *says[3];
} rows[] = {
    /* pools */
    {SOURCES "pools: [{name: Default, sources: [a, b]}]\n", {"the one for all other mail is called default"}},
    {SOURCES "pools: [{name: Default, sources: [a]}, {name: default, sources: [b]}]\n", {NULL}},
    {SOURCES "pools: [{name: default, sources: [a, \"a:3\", b]}]\n", {"a:3: the source is in this pool already"}},
    {SOURCES "pools: [{name: default, sources: [a, \"b:3\"]}, {name: x, sources: [a]}]\n", {NULL}},
    /* lists */
    {"ingress: {own_domains: [a.example, A.example, .a.example]}\n", {"a.example is in this list already"}},
    {"ingress: {trusted_networks: [10.0.0.0/24, 10.0.1.0/24, 10.0.0.0/24]}\n", {"10.0.0.0/24 is in this list already"}},
    {"queue: {retry: [5m, 5m, 1h]}\ndkim: {oversign: [From, From]}\n", {NULL}},
    {"providers: [{name: p, domains: [a.example, a.example]}]\n", {"a.example is a domain of the provider p already"}},
    /* limits */
    {POOL "limits: [{destination: \"*\", connections: 20, connections_per_source: 30}]\n", {"no effect: connections limits all together to 20"}},
    {POOL "limits: [{destination: \"*\", connections: 20, connections_per_source: 20}]\n", {NULL}},
    {"limits: [{destination: \"*\", connections: 20}, {destination: a.example, connections_per_tenant: 30}]\n", {"connections limits all together to 20"}},
    {POOL "limits: [{destination: \"*\", connections_per_source: 10}, {destination: a.example, connections: 5}]\n", {NULL}},
    {POOL "limits: [{destination: \"*\", rate: 1/s, rate_per_source: 100/min, rate_per_tenant: 50/min}]\n", {"no effect: rate limits all together to 1/s"}},
    {"connections: fixed\nprovider_file: none\ntenants: [{name: acme, connections: 30}]\n", {"no destination gets more than 20 connections"}},
    {"connections: fixed\nprovider_file: none\ntenants: [{name: acme, connections: 30}]\nlimits: [{destination: a.example, connections: 40}]\n", {NULL}},
    /* next hops */
    {"routes: [{domain: \"*\", via: \"[a.example]:587\", fallback: [\"[A.example]:587\", mx]}]\n", {"[a.example]:587 is the next hop of via"}},
    {"routes: [{domain: \"*\", via: mx, fallback: [mx]}]\n", {"mx is the next hop of via"}},
    {"routes: [{domain: \"*\", via: \"[a.example]:587\", fallback: [mx, mx]}]\n", {"mx is in this list already"}},
    {"routes: [{domain: \"*\", via: \"[a.example]:587\", fallback: [\"[b.example]\", \"[b.example]:25\"]}]\n", {"[b.example]:25 is in this list already"}},
    {"routes: [{domain: \"*\", via: \"[a.example]:587\", fallback: [\"[a.example]:25\", \"a.example:587\", mx]}]\n", {NULL}},
    {VIA("[a.example]:587") "delivery: {fallback_relays: [\"[A.example]:587\"]}\n", {"[a.example]:587 has no effect: all mail goes there first"}},
    {VIA("[a.example]:587") "delivery: {fallback_relays: [\"[b.example]:587\"]}\n", {NULL}},
    {"routes: [{domain: a.example, via: \"[a.example]:587\"}]\ndelivery: {fallback_relays: [\"[a.example]:587\"]}\n", {NULL}},
    /* TLS */
    {VIA("[b.example]:465") TLS("destination: \"[b.example]:465\", mode: none"), {"[b.example]:465 speaks TLS from the first byte"}},
    {VIA("smtps:[b.example]") TLS("destination: \"[B.example]:465\", mode: none, min_version: TLSv1.3"), {"smtps:[b.example] speaks TLS"}},
    {VIA("[b.example]:465") TLS("destination: \"[b.example]:465\", mode: opportunistic"), {NULL}},
    {VIA("[b.example]:587") TLS("destination: \"[b.example]:587\", mode: none"), {NULL}},
    {TLS("destination: a.example, mode: none, min_version: TLSv1.3"), {"min_version has no effect with this mode"}},
    {TLS("destination: a.example, mode: required, min_version: TLSv1.3"), {NULL}},
    {TLS("destination: a.example, mode: required, ca_file: /dev/null"), {"ca_file has no effect with this mode"}},
    /* The domain's entry demands TLS at its next hop, whose own settings then count. */
    {VIA("[b.example]:587") TLS("destination: \"[b.example]:587\", mode: none, min_version: TLSv1.3}, {destination: a.example, mode: required"), {NULL}},
    /* refusals */
    {RATE("reply: \"421 4.7.0 go away\""), {"two codes: this text follows 450 4.7.1"}},
    {RATE("reply: \"4.7.0 go away\""), {"two codes"}},
    {RATE("reply: \"500 messages an hour are enough\""), {NULL}},
    {RATE("reply: \"Only 5 messages an hour\""), {NULL}},
    {"ingress: {restrictions: {rcpt: [{if: any, then: reject, text: \"550 5.7.1 no\"}]}}\n", {"`code` is a setting of its own"}},
    {"ingress: {restrictions: {rcpt: [{if: any, then: reject, text: \"5.7.1 no\"}]}}\n", {NULL}},
};

static void test_rows(void **state)
{
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf yaml = {0}, text = {0};
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        size_t n = 0;
        pr_buf_printf(&yaml, "hostname: mx.example.com\n%s", rows[i].yaml);
        int rc = pr_config_parse(pr_buf_slice(&yaml), "t.yaml", &c, &e);
        pr_conf_errors_render(e, &text);
        while (n < PR_ARRAY_LEN(rows[i].says) && rows[i].says[n] != NULL && strstr(pr_buf_cstr(&text), rows[i].says[n]) != NULL)
            n++;
        if (e->n != n || (n < PR_ARRAY_LEN(rows[i].says) && rows[i].says[n] != NULL))
            fail_msg("%s: %s", rows[i].yaml, pr_buf_cstr(&text));
        assert_true(rc == 0 || e->n_errors > 0);
        pr_conf_errors_free(e);
        pr_config_unref(c);
        pr_buf_fini(&yaml);
        pr_buf_fini(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rows)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
