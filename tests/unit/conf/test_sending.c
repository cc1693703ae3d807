/* Limits without effect, because a route sends the domain's mail elsewhere. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"

static void test_limits_that_count(void **state)
{
    static const struct {
        const char *destination;
        bool counts;
    } rows[] = {{"a.example", false}, {"b.example", true}, {".a.example", true}, {"\"[h.example]:25\"", true}, {"\"*\"", true}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf yaml = {0}, text = {0};
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        pr_buf_printf(&yaml, "hostname: mx.example.com\nroutes: [{domain: a.example, via: \"[h.example]:25\"}]\nlimits: [{destination: %s, connections: 1}]\n",
                      rows[i].destination);
        assert_int_equal(pr_config_parse(pr_buf_slice(&yaml), "t.yaml", &c, &e), 0);
        pr_conf_errors_render(e, &text);
        bool said = pr_slice_find_slice(pr_buf_slice(&text), PR_SLICE_LIT("goes by [h.example]:25, whose limits apply")) != SIZE_MAX;
        if (said == rows[i].counts)
            fail_msg("%s: %s", rows[i].destination, pr_buf_cstr(&text));
        pr_conf_errors_free(e);
        pr_config_unref(c);
        pr_buf_fini(&yaml);
        pr_buf_fini(&text);
    }
}

/* Different spellings of the same next hop. */
static void test_spellings_of_a_next_hop(void **state)
{
    static const struct {
        const char *route, *entry;
        bool same;
    } rows[] = {
        {"[h.example]:25", "[H.example]", true},
        {"[h.example]", "[h.example]:25", true},
        {"[2001:db8::1]:25", "[2001:DB8:0::1]", true},
        {"smtps:[h.example]", "[h.example]:465", true},
        {"h.example:587", "H.Example:587", true},
        {"[h.example]:25", "h.example:25", false}, /* its exchangers */
        {"[h.example]:25", "[h.example]:587", false},
        {"[h.example]:25", "lmtp:[h.example]:25", false},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf yaml = {0}, text = {0};
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        bool named;
        const char *entry = rows[i].entry;
        pr_buf_printf(&yaml, "hostname: mx.example.com\nroutes: [{domain: a.example, via: \"%s\"}]\n", rows[i].route);
        pr_buf_printf(&yaml, "limits: [{destination: \"%s\", connections: 3}]\n", entry);
        pr_buf_printf(&yaml, "delivery: {tls_policies: [{destination: \"%s\", mode: required}],\n", entry);
        pr_buf_printf(&yaml, " credentials: [{next_hop: \"%s\", login: x, password_file: /nonexistent/p}]}\n", entry);
        assert_int_equal(pr_config_parse(pr_buf_slice(&yaml), "t.yaml", &c, &e), 0);
        pr_conf_errors_render(e, &text);
        struct pr_slice hop = pr_slice_str(c->routes[0].text);
        if ((pr_config_tls(c, hop, &named)->mode == PR_TLS_REQUIRED) != rows[i].same ||
            (pr_config_limit(c, hop)->connections == 3) != rows[i].same || (pr_config_credentials(c, hop) != NULL) != rows[i].same ||
            (pr_slice_find_slice(pr_buf_slice(&text), PR_SLICE_LIT("this policy has no effect")) == SIZE_MAX) != rows[i].same)
            fail_msg("%s and %s: %s", rows[i].route, entry, pr_buf_cstr(&text));
        pr_conf_errors_free(e);
        pr_config_unref(c);
        pr_buf_fini(&yaml);
        pr_buf_fini(&text);
    }
}

/* h.example is a domain and a next hop without a port: mail must not go in clear because a route names the port. */
static void test_policy_of_exchangers(void **state)
{
    static const struct {
        const char *route;
        bool required;
    } rows[] = {{"h.example", true}, {"H.example:25", true}, {"h.example:587", false}, {"[h.example]:25", false}, {"other.example:25", false}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf yaml = {0};
        struct pr_config *c = NULL;
        bool named;
        pr_buf_printf(&yaml, "hostname: mx.example.com\nroutes: [{domain: a.example, via: \"%s\"}]\n", rows[i].route);
        pr_buf_str(&yaml, "delivery: {tls_policies: [{destination: h.example, mode: required}]}\n");
        assert_int_equal(pr_config_parse(pr_buf_slice(&yaml), "t.yaml", &c, NULL), 0);
        if ((pr_config_tls(c, pr_slice_str(c->routes[0].text), &named)->mode == PR_TLS_REQUIRED) != rows[i].required)
            fail_msg("%s", rows[i].route);
        pr_config_unref(c);
        pr_buf_fini(&yaml);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_limits_that_count), cmocka_unit_test(test_spellings_of_a_next_hop),
                                       cmocka_unit_test(test_policy_of_exchangers)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
