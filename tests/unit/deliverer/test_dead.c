/* Hosts that failed lately, and those who wait for a silent one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "deliverer/core/dead.h"

enum { SILENT = 10000, PORT = 25, VISITS = 5 };

static struct in6_addr address(uint32_t n)
{
    struct in6_addr a = {{{0}}};
    memcpy(&a.s6_addr[12], &n, sizeof n);
    return a;
}

static int setup(void **state)
{
    struct dlv_deadlist *d = pr_new(struct dlv_deadlist);
    dlv_dead_init(d);
    *state = d;
    return 0;
}

static int teardown(void **state)
{
    pr_free(*state);
    return 0;
}

static void test_memory(void **state)
{
    struct dlv_deadlist *d = *state;
    struct in6_addr a = address(1);
    size_t known = 0;
    assert_false(dlv_dead_has(d, &a, PORT, (pr_mono){0}));
    dlv_dead_mark(d, &a, PORT, (pr_mono){100});
    assert_true(dlv_dead_has(d, &a, PORT, (pr_mono){99}));
    assert_false(dlv_dead_is_silent(d, &a, PORT, (pr_mono){99}));
    assert_false(dlv_dead_has(d, &a, PORT, (pr_mono){100}));
    assert_false(dlv_dead_has(d, &a, PORT + 1, (pr_mono){0}));
    dlv_dead_clear(d, &a, PORT);
    assert_false(dlv_dead_has(d, &a, PORT, (pr_mono){0}));
    /* Ten thousand silent hosts are remembered, but for a few. */
    for (uint32_t i = 0; i < SILENT; i++) {
        a = address(i);
        dlv_dead_mark_silent(d, &a, PORT, (pr_mono){100 + i});
    }
    assert_true(dlv_dead_is_silent(d, &a, PORT, (pr_mono){0})); /* the latest in any case */
    for (uint32_t i = 0; i < SILENT; i++) {
        a = address(i);
        known += dlv_dead_is_silent(d, &a, PORT, (pr_mono){0});
    }
    assert_in_range(known, SILENT - SILENT / 100, SILENT);
}

/* Begins all visits; returns how many may try the host. */
static size_t begin(struct dlv_deadlist *d, struct dlv_visit *v, pr_mono now)
{
    struct in6_addr a = address(1);
    size_t n = 0;
    for (size_t i = 0; i < VISITS; i++)
        n += dlv_visit_begin(d, &v[i], &a, PORT, now);
    return n;
}

static size_t woken(struct dlv_deadlist *d, bool may_try)
{
    size_t n = 0;
    for (struct dlv_visit *v; (v = dlv_visit_woken(d)) != NULL; n++)
        assert_int_equal(v->may_try, may_try);
    return n;
}

static void test_one_tries(void **state)
{
    struct dlv_deadlist *d = *state;
    struct dlv_visit v[VISITS] = {0};
    struct in6_addr a = address(1);
    pr_mono now = {1000};
    assert_int_equal(begin(d, v, now), VISITS); /* nothing is known of it */
    dlv_dead_mark(d, &a, PORT, (pr_mono){60000});
    assert_int_equal(begin(d, v, now), VISITS); /* it refuses at once, so nobody need wait */
    dlv_dead_mark_silent(d, &a, PORT, (pr_mono){60000});
    now.ms = 3600 * 1000;
    assert_int_equal(begin(d, v, now), 1);
    assert_int_equal(woken(d, true), 0);
    dlv_visit_end(d, &v[0], DLV_HEARD_NOTHING);
    assert_int_equal(woken(d, false), VISITS - 1);
    assert_int_equal(begin(d, v, now), 1);
    dlv_visit_end(d, &v[2], DLV_HEARD_UNKNOWN); /* one that waits goes away */
    dlv_visit_end(d, &v[0], DLV_HEARD_UNKNOWN); /* nothing is known: the next one tries */
    assert_int_equal(woken(d, true), VISITS - 2);
    assert_int_equal(begin(d, v, now), 1);
    dlv_visit_end(d, &v[0], DLV_HEARD_ANSWER);
    dlv_visit_end(d, &v[1], DLV_HEARD_UNKNOWN); /* woken, but ended before its turn */
    assert_int_equal(woken(d, true), VISITS - 2);
    assert_int_equal(begin(d, v, now), VISITS);
}

/* While somebody tries a host or waits for it, its place is not given to another. */
static void test_places_in_use_stay(void **state)
{
    struct dlv_deadlist *d = *state;
    struct dlv_visit v[VISITS] = {0};
    struct in6_addr a = address(1);
    dlv_dead_mark_silent(d, &a, PORT, (pr_mono){1});
    assert_int_equal(begin(d, v, (pr_mono){10}), 1);
    for (uint32_t i = 2; i < 20 * DLV_DEAD_SETS; i++) {
        a = address(i);
        dlv_dead_mark_silent(d, &a, PORT, (pr_mono){100 + i});
    }
    dlv_visit_end(d, &v[0], DLV_HEARD_ANSWER);
    assert_int_equal(woken(d, true), VISITS - 1);
}

static void a_silent_host_gets_its_full_time_once_an_hour(void **state)
{
    static struct dlv_deadlist d;
    const struct in6_addr a = IN6ADDR_LOOPBACK_INIT;
    unsigned full = 0;
    (void)state;
    dlv_dead_init(&d);
    for (uint64_t minute = 0; minute < 200; minute++) {
        full += !dlv_dead_probe_briefly(&d, &a, PORT, (pr_mono){minute * 60000});
        dlv_dead_mark_silent(&d, &a, PORT, (pr_mono){(minute + 1) * 60000});
    }
    assert_int_equal(full, 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_silent_host_gets_its_full_time_once_an_hour),
        cmocka_unit_test_setup_teardown(test_memory, setup, teardown),
        cmocka_unit_test_setup_teardown(test_one_tries, setup, teardown),
        cmocka_unit_test_setup_teardown(test_places_in_use_stay, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
