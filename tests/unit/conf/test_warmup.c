/* Calendars of new sources: which budget mail needs, and what `config check` finds. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <stdio.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/warmup.h"
#include "tests/unit/conf/load_fixture.h"

#define HEAD "hostname: mail.example.com\npools:\n  - {name: default, sources: [old, new]}\n" \
             "providers:\n  - {name: bigmail, domains: [bigmail.example]}\n  - {name: hugemail, domains: [hugemail.example]}\n" \
             "sources:\n  - {name: old, ipv4: 192.0.2.1}\n"

static void test_days(void **state)
{
    static const struct {
        const char *date;
        uint64_t day; /* 0: there is none */
    } rows[] = {{"2000-01-01", 10957}, {"2027-01-04", 20822}, {"2028-02-29", 21243}, {"2027-02-29", 0}, {"2100-02-29", 0}, {"2101-03-01", 47906},
                {"2027-13-01", 0},     {"2027-00-10", 0},     {"2027-01-00", 0},     {"1999-12-31", 0}, {"2200-01-01", 0}, {"2027-1-4", 0},
                {"20270104", 0},       {"", 0},               {"2027-04-31", 0},     {"2199-12-31", 84005}, {"2001-01-01", 11323}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        uint64_t day = 0;
        bool found = pr_warmup_day(pr_slice_str(rows[i].date), &day);
        if (found != (rows[i].day != 0) || (found && day != rows[i].day))
            fail_msg("%s: %d %llu", rows[i].date, found, (unsigned long long)day);
    }
}

static void test_budgets(void **state)
{
    static const struct {
        const char *source, *destination, *budget; /* NULL: none */
        unsigned first;
        size_t n;
    } rows[] = {
        {"old", "bigmail.example", NULL, 0, 0},
        {"new", "bigmail.example", "bigmail", 50, 20},
        {"new", "hugemail.example", "hugemail", 50, 32},
        {"new", "a.example", "other", 5, 3},
        {"new", "b.example", "other", 5, 3},
        {"new", "partner.example", "partner.example", 7, 1},
        {"new", "xn--bcher-kva.example", "xn--bcher-kva.example", 9, 1},
        {"new", "smtp:[relay.example]:25", "other", 5, 3},
        {"own", "a.example", "other", 10, 2},
        {"nosuch", "a.example", NULL, 0, 0},
    };
    struct pr_config *c = load(HEAD "  - {name: new, ipv4: 192.0.2.2, warmup: {start: 2027-01-04, "
                                    "own: [HugeMail=careful, \"other=5 6 7\", Partner.example=7, bücher.example=9]}}\n"
                                    "  - {name: own, ipv4: 192.0.2.3, warmup: {start: 2027-01-04, days: [10, 20]}}\n");
    (void)state;
    assert_true(pr_config_warms(c));
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_warmup w, same;
        bool found = pr_config_warmup(c, pr_slice_str(rows[i].source), pr_slice_str(rows[i].destination), &w);
        if (found != (rows[i].budget != NULL))
            fail_msg("row %zu: %d", i, found);
        if (!found)
            continue;
        if (!pr_slice_eq_str(w.budget, rows[i].budget) || w.days[0] != rows[i].first || w.n_days != rows[i].n || w.first_day != 20822)
            fail_msg("row %zu: %.*s %u %zu", i, PR_SLICE_ARG(w.budget), w.days[0], w.n_days);
        assert_true(pr_config_warmup_named(c, pr_slice_str(rows[i].source), w.budget, &same));
        assert_ptr_equal(w.days, same.days);
    }
    pr_config_unref(c);
}

static void test_mistakes(void **state)
{
    static const struct {
        const char *warmup, *says; /* NULL: nothing */
    } rows[] = {
        {"{start: 2027-01-04}", NULL},
        {"{start: 2027-01-04, calendar: careful}", NULL},
        {"{start: 2027-01-04, days: [10, 10, 20]}", NULL},
        {"{start: 2027-02-30}", "there is no day \"2027-02-30\""},
        {"{start: tomorrow}", "there is no day \"tomorrow\""},
        {"{start: 2027-01-04, days: []}", "the calendar of the source new has no day"},
        {"{start: 2027-01-04, days: [10, 200, 100]}", "falls: 200 messages on day 2, 100 on day 3"},
        {"{start: 2027-01-04, days: [10, 0]}", "days"},
        {"{days: [10, 20]}", "has no first day"},
        {"{calendar: careful}", "has no first day"},
        {"{own: [bigmail=careful]}", "has no first day"},
        {"{start: 2027-01-04, calendar: quick}", "quick"},
        {"{start: 2027-01-04, own: [bigmail]}", "not a destination with its calendar"},
        {"{start: 2027-01-04, own: [bigmail=5 x]}", "not a destination with its calendar"},
        {"{start: 2027-01-04, own: [bigmail=50 20]}", "falls"},
        {"{start: 2027-01-04, own: [bücher.example=5, XN--BCHER-kva.example=6]}", "xn--bcher-kva.example has a calendar already"},
        {"{start: 2027-01-04, own: [partner.example=5]}}\nlimits: [{destination: \"mx:*\"}, {destination: partner.example}] #", NULL},
        {"{start: 2027-01-04, own: [partner.example=5]}}\nlimits: [{destination: \"mx:*\"}] #", "this calendar has no effect"},
        {"{start: 2027-01-04, own: [bigmial=careful]}", "there is no provider \"bigmial\""},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        struct pr_buf yaml = {0}, text = {0};
        pr_buf_printf(&yaml, HEAD "  - {name: new, ipv4: 192.0.2.2, warmup: %s}\n", rows[i].warmup);
        (void)!pr_config_parse(pr_buf_slice(&yaml), "t.yaml", &c, &e);
        pr_conf_errors_render(e, &text);
        bool right = rows[i].says == NULL ? text.len == 0 : strstr(pr_buf_cstr(&text), rows[i].says) != NULL;
        if (!right)
            fail_msg("%s: %s", rows[i].warmup, pr_buf_cstr(&text));
        pr_buf_fini(&yaml);
        pr_buf_fini(&text);
        pr_conf_errors_free(e);
        pr_config_unref(c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_days), cmocka_unit_test(test_budgets), cmocka_unit_test(test_mistakes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
