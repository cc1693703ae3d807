/* Greylisting: keys, and what follows from what is remembered. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <stdio.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "ingress/cluster/greylist.h"

enum { MINUTE = 60000, DAY = 24 * 60 * MINUTE };
static const struct ing_greylist_rules rules = {
    .delay_ms = 5 * MINUTE, .retry_window_ms = 2 * DAY, .max_age_ms = 35ULL * DAY, .auto_pass = 5, .prefix_v4 = 24, .prefix_v6 = 64};
static const uint8_t v4[16] = {[10] = 0xff, [11] = 0xff, [12] = 192, [14] = 2, [15] = 77};
static const uint8_t v6[16] = {0x20, 1, 0xd, 0xb8, 0, 0, 0, 1, 9, 9};

static struct mail_address address(const char *text)
{
    struct mail_address a = {.kind = MAIL_ADDRESS_NULL};
    struct pr_slice rest;
    if (text[0] != '\0')
        assert_int_equal(pr_mail_address_parse(pr_slice_str(text), MAIL_ADDRESS_BARE, &a, &rest), 0);
    return a;
}

static void assert_key(const uint8_t client[16], const char *from, const char *to, const char *want)
{
    struct pr_buf b = {0};
    struct mail_address sender = address(from), recipient = address(to);
    ing_greylist_key(&rules, client, &sender, &recipient, &b);
    assert_string_equal(pr_buf_cstr(&b), want);
    pr_buf_fini(&b);
}

static void test_keys(void **state)
{
    (void)state;
    assert_key(v4, "Ann@Example.org", "bob@EXAMPLE.com", "greylist/192.0.2.0/24 ann@example.org bob@example.com");
    assert_key(v6, "", "bob@example.com", "greylist/2001:db8:0:1::/64 <> bob@example.com");
    /* The same list, another message. */
    assert_key(v4, "bounce-12ab-list+bob=example.com@l.example", "b@d.example", "greylist/192.0.2.0/24 bounce-#-list@l.example b@d.example");
    assert_key(v4, "01ab-cafe-FFEEDDCC-news@l.example", "b@d.example", "greylist/192.0.2.0/24 #-#-#-news@l.example b@d.example");
    assert_key(v4, "cafe@l.example", "b@d.example", "greylist/192.0.2.0/24 cafe@l.example b@d.example");
    assert_key(v4, "SRS0=Ab1=7T=a.example=x@l.example", "b@d.example", "greylist/192.0.2.0/24 #=#=#=a.example=x@l.example b@d.example");
}

static void test_long_key(void **state)
{
    (void)state;
    struct pr_buf a = {0}, b = {0};
    const char *domain = "a-long-name-of-a-host.a-long-name-of-a-department.a-long-name-of-a-company.example";
    char from[200], to[200];
    (void)snprintf(from, sizeof from, "x@%s", domain);
    (void)snprintf(to, sizeof to, "y@%s", domain);
    struct mail_address x = address(from), y = address(to);
    ing_greylist_key(&rules, v4, &x, &y, &a);
    ing_greylist_key(&rules, v4, &y, &x, &b);
    assert_true(a.len <= PR_NOTE_KEY_MAX && b.len == a.len);
    assert_false(pr_slice_eq(pr_buf_slice(&a), pr_buf_slice(&b)));
    pr_buf_fini(&a);
    pr_buf_fini(&b);
}

static void test_verdicts(void **state)
{
    (void)state;
    const struct {
        struct ing_greylist_seen client, seen;
        enum ing_greylist_why why;
        uint64_t wait_ms, value_ms;
        unsigned passed;
        uint64_t passed_ms;
    } cases[] = {
        {{.state = PR_NOTE_NONE}, {.state = PR_NOTE_NONE}, ING_GREYLIST_NEW, 5 * MINUTE, 2 * DAY, 0, 0},
        {{.state = PR_NOTE_NONE}, {PR_NOTE_FOUND, PR_SLICE_LIT("waits"), 5 * MINUTE - 1}, ING_GREYLIST_EARLY, 1, 0, 0, 0},
        {{.state = PR_NOTE_NONE}, {PR_NOTE_FOUND, PR_SLICE_LIT("waits"), 5 * MINUTE}, ING_GREYLIST_PASSED, 0, 35ULL * DAY, 1, 35ULL * DAY},
        {{PR_NOTE_FOUND, PR_SLICE_LIT("3"), DAY}, {PR_NOTE_FOUND, PR_SLICE_LIT("waits"), DAY}, ING_GREYLIST_PASSED, 0, 35ULL * DAY, 4, 35ULL * DAY},
        {{PR_NOTE_FOUND, PR_SLICE_LIT("4"), DAY}, {PR_NOTE_FOUND, PR_SLICE_LIT("passed"), DAY}, ING_GREYLIST_KNOWN, 0, 0, 0, 0},
        {{PR_NOTE_FOUND, PR_SLICE_LIT("4"), DAY}, {PR_NOTE_FOUND, PR_SLICE_LIT("passed"), DAY + 1}, ING_GREYLIST_KNOWN, 0, 35ULL * DAY, 0, 0},
        {{PR_NOTE_FOUND, PR_SLICE_LIT("5"), DAY}, {.state = PR_NOTE_NONE}, ING_GREYLIST_CLIENT, 0, 0, 5, 0},
        {{PR_NOTE_FOUND, PR_SLICE_LIT("5"), DAY + 1}, {.state = PR_NOTE_NONE}, ING_GREYLIST_CLIENT, 0, 0, 5, 35ULL * DAY},
        {{.state = PR_NOTE_UNKNOWN}, {.state = PR_NOTE_UNKNOWN}, ING_GREYLIST_UNKNOWN, 0, 0, 0, 0},
        {{PR_NOTE_FOUND, PR_SLICE_LIT("junk"), 0}, {.state = PR_NOTE_NONE}, ING_GREYLIST_NEW, 5 * MINUTE, 2 * DAY, 0, 0},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct ing_greylist_verdict v = ing_greylist_judge(&rules, &cases[i].client, &cases[i].seen);
        if (v.why != cases[i].why || v.wait_ms != cases[i].wait_ms || v.value_ms != cases[i].value_ms || v.passed_ms != cases[i].passed_ms ||
            (v.passed_ms > 0 && v.passed != cases[i].passed))
            fail_msg("case %zu: %s, waits %llu", i, ing_greylist_why_names[v.why], (unsigned long long)v.wait_ms);
    }
    struct ing_greylist_rules no_clients = rules;
    no_clients.auto_pass = 0;
    const struct ing_greylist_seen often = {PR_NOTE_FOUND, PR_SLICE_LIT("9"), 0}, new = {.state = PR_NOTE_NONE};
    assert_int_equal(ing_greylist_judge(&no_clients, &often, &new).why, ING_GREYLIST_NEW);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_keys), cmocka_unit_test(test_long_key), cmocka_unit_test(test_verdicts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
