/* The ceilings of `connections: auto`, and the numbers that it leaves alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "load_fixture.h"

#define FIXED "connections: fixed\n"

static const struct {
    const char *text, *destination;
    unsigned sources, all, each;
} rows[] = {
    {FIXED, "google", 8, 20, 0},
    {FIXED, "outlook", 8, 20, 0},
    {"", "google", 0, 50, 50},
    {"", "google", 12, 600, 50},
    {"", "google", 201, 10000, 50},
    {"", "yahoo", 8, 400, 50},
    {"", "outlook", 12, 500, 50},
    {FIXED, "orange", 0, 3, 3},
    {"", "orange", 8, 24, 3},
    {"", "mx:mail.a.example", 8, 160, 20},
    {"", "a.example transport:slow", 8, 160, 20},
    {"", "[192.0.2.1]", 8, 20, 0},
    {"", "maildir:/var/mail.d/%u", 8, 20, 0},
    {"", "local", 8, 20, 0},
    {"routes: [{domain: a.example, via: relay.example}]", "relay.example", 8, 20, 0},
    {"limits: [{destination: '*', connections: 20}]", "yahoo", 8, 20, 0},
    {"limits: [{destination: '*', connections_per_source: 70}]", "yahoo", 8, 560, 70},
    {"limits: [{destination: '*', connections_per_source: 7}]", "google", 0, 7, 7},
    {FIXED "limits: [{destination: '*', connections: auto}]", "orange", 8, 24, 3},
    {FIXED "limits: [{destination: '*', connections: 5}, {destination: google, connections: auto}]", "google", 2, 100,
     50},
};

static void test_ceilings(void **state)
{
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf text = {0};
        pr_buf_printf(&text, "%s\nsources: [", rows[i].text);
        for (unsigned s = 1; s <= rows[i].sources; s++)
            pr_buf_printf(&text, "{name: s%u, ipv4: 192.0.2.%u},", s, s);
        pr_buf_str(&text, "]\n");
        struct pr_config *c = load(pr_buf_cstr(&text));
        struct pr_conf_limit l = *pr_config_limit(c, pr_slice_str(rows[i].destination));
        pr_config_limit_resolve(c, pr_slice_str(rows[i].destination), &l);
        if (l.connections != rows[i].all || l.connections_per_source != rows[i].each)
            fail_msg("row %zu: %u in all, %u for each source", i, l.connections, l.connections_per_source);
        pr_config_unref(c);
        pr_buf_fini(&text);
    }
}

static void test_an_override_is_a_number(void **state)
{
    struct pr_conf_limit l = {0};
    struct pr_buf error = {0};
    (void)state;
    assert_int_equal(pr_config_limit_set(&l, "connections", PR_SLICE_LIT("auto"), &error), PR_EPARSE);
    pr_buf_fini(&error);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ceilings), cmocka_unit_test(test_an_override_is_a_number)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
