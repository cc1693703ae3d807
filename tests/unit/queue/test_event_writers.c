/* Who is refused when the event log fills, and who is not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "scheduler/storage/queue/event_writers.h"

enum { SIZE = 1 << 22, EVENT = 256, TRIES = 3 * SIZE / EVENT };

struct log {
    struct event_writers w;
    uint64_t end, minute, unread;
};

static void begin(struct log *l, uint64_t unread)
{
    *l = (struct log){.minute = 1000, .unread = unread};
    pr_event_writers_init(&l->w);
}

static bool add(struct log *l, const char *tenant)
{
    const struct event_bounds b = {SIZE, l->end - PR_MIN(l->end, SIZE), l->unread};
    pr_event_writers_review(&l->w, b, l->minute * 60000);
    if (!pr_event_writers_admit(&l->w, pr_slice_str(tenant)))
        return false;
    pr_event_writers_note(&l->w, pr_slice_str(tenant), l->end, l->end + EVENT, l->minute * 60000);
    l->end += EVENT;
    return true;
}

/* Returns the bytes that were admitted. */
static uint64_t flood(struct log *l, unsigned tenants)
{
    uint64_t from = l->end;
    for (unsigned i = 0; i < TRIES; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "loud%u", i % tenants);
        (void)add(l, name);
    }
    return l->end - from;
}

static void test_a_flood_stops_before_recent_events(void **state)
{
    (void)state;
    for (unsigned tenants = 1; tenants <= 100; tenants += 99) {
        struct log l;
        begin(&l, UINT64_MAX);
        assert_int_equal(flood(&l, 1), 3 * SIZE);
        assert_true(add(&l, "quiet"));
        assert_in_range(flood(&l, tenants), SIZE / 4, SIZE / 2);
        assert_true(add(&l, "quiet"));
        l.minute += EVENTS_RECENT_MINUTES;
        assert_int_equal(flood(&l, 1), 3 * SIZE);
        pr_event_writers_fini(&l.w);
    }
}

static void test_unread_events_are_protected_longer(void **state)
{
    struct log l;
    (void)state;
    begin(&l, 0);
    assert_true(add(&l, "quiet"));
    l.minute += EVENTS_UNREAD_MINUTES - 1;
    assert_in_range(flood(&l, 1), SIZE / 4, SIZE / 2);
    l.minute++;
    assert_int_equal(flood(&l, 1), 3 * SIZE);
    pr_event_writers_fini(&l.w);
}

static void test_a_log_that_rolls_over_hourly_refuses_nobody(void **state)
{
    struct log l;
    (void)state;
    for (begin(&l, UINT64_MAX); l.end < 3 * SIZE; l.minute++) {
        assert_true(add(&l, "quiet"));
        for (unsigned i = 0; i < SIZE / EVENT / 60; i++)
            assert_true(add(&l, "large"));
    }
    pr_event_writers_fini(&l.w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_flood_stops_before_recent_events),
        cmocka_unit_test(test_unread_events_are_protected_longer),
        cmocka_unit_test(test_a_log_that_rolls_over_hourly_refuses_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
