/* Which domain is checked when, with 100,000 of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/customers/domain/agenda.h"

enum { MANY = 100000, RATE = 20, TICK_MS = 100, EVERY_MS = 6 * 3600 * 1000 };

static const struct domain_rules rules = {.check_new_ms = 10000, .check_every_ms = EVERY_MS, .checks_per_second = RATE};

struct named {
    struct cust_object object;
    char name[12];
};

static const struct cust_object *domain(uint32_t number, bool verified, struct named *room)
{
    (void)snprintf(room->name, sizeof room->name, "%u", number);
    room->object = (struct cust_object){.kind = CUST_DOMAIN, .name = pr_slice_str(room->name)};
    room->object.as_domain.state = verified ? CUST_DOMAIN_VERIFIED : CUST_DOMAIN_PENDING;
    for (size_t i = 0; verified && i < CUST_RECORD_NR; i++)
        room->object.as_domain.checks[i].finding = CUST_GOOD;
    return &room->object;
}

static struct pr_now at(uint64_t ms) { return (struct pr_now){.mono = {ms}, .wall = {ms}}; }

static struct domain_agenda *fill(uint32_t n, bool verified)
{
    struct domain_agenda *a = pr_domain_agenda_new(&rules, at(0).mono, 1);
    struct named room;
    for (uint32_t i = 0; i < n; i++)
        pr_domain_agenda_note(a, domain(i, verified, &room), at(0));
    return a;
}

/* UINT32_MAX: none. */
static uint32_t take(struct domain_agenda *a, uint64_t ms)
{
    uint32_t number = UINT32_MAX;
    struct pr_slice name = pr_domain_agenda_take(a, at(ms).mono);
    assert_true(name.len == 0 || pr_parse_u32(name, UINT32_MAX, &number) == 0);
    return number;
}

/* Those whose checks never end, every tenth, keep no other waiting. */
static void test_each_is_checked_once_in_a_period(void **state)
{
    struct domain_agenda *a = fill(MANY, true);
    unsigned char *checks = pr_calloc(MANY, 1);
    struct named room;
    (void)state;
    assert_int_equal(pr_domain_agenda_count(a, CUST_DOMAIN_VERIFIED), MANY);
    for (uint64_t ms = 0; ms <= EVERY_MS + 10000; ms += TICK_MS)
        for (uint32_t i; (i = take(a, ms)) != UINT32_MAX;) {
            checks[i]++;
            const struct cust_object *o = domain(i, true, &room);
            if (i % 10 != 0)
                pr_domain_agenda_done(a, o->name, o, false, at(ms));
        }
    size_t twice = 0;
    for (uint32_t i = 0; i < MANY; i++) {
        assert_in_range(checks[i], 1, i % 10 == 0 ? 1 : 2);
        twice += checks[i] == 2;
    }
    assert_true(twice < 100);
    pr_free(checks);
    pr_domain_agenda_free(a);
}

static void test_an_import_keeps_the_rate_and_lets_the_next_customer_pass(void **state)
{
    struct domain_agenda *a = fill(MANY, false);
    struct named room;
    unsigned taken = 0;
    (void)state;
    for (uint64_t ms = 0; ms <= 60000; ms += TICK_MS)
        while (take(a, ms) != UINT32_MAX)
            taken++;
    assert_int_equal(taken, 60 * RATE);
    pr_domain_agenda_note(a, domain(MANY, false, &room), at(60000));
    assert_int_equal(take(a, 60000 + TICK_MS), MANY);
    pr_domain_agenda_free(a);
}

static void test_failures_back_off(void **state)
{
    struct domain_agenda *a = fill(1, true);
    struct named room;
    const struct cust_object *o = domain(0, true, &room);
    uint64_t ms = EVERY_MS;
    (void)state;
    assert_int_equal(take(a, ms), 0);
    for (uint64_t pause = 20000; pause <= 80000; pause *= 2) {
        pr_domain_agenda_done(a, o->name, NULL, true, at(ms));
        assert_int_equal(take(a, ms + pause - 1000), UINT32_MAX);
        ms += pause;
        assert_int_equal(take(a, ms), 0);
    }
    pr_domain_agenda_forget(a, o->name);
    pr_domain_agenda_done(a, o->name, o, false, at(ms));
    assert_int_equal(take(a, ms + UINT64_C(2) * EVERY_MS), UINT32_MAX);
    assert_int_equal(pr_domain_agenda_count(a, CUST_DOMAIN_VERIFIED), 0);
    pr_domain_agenda_free(a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_is_checked_once_in_a_period),
        cmocka_unit_test(test_an_import_keeps_the_rate_and_lets_the_next_customer_pass),
        cmocka_unit_test(test_failures_back_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
