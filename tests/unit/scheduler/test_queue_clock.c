/* The queue's time, while the wall clock is set forward and back and leaders change. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "scheduler/core/queue_clock.h"
#include "scheduler/core/untimely.h"

enum { MINUTE = 60 * 1000, HOUR = 60 * MINUTE };
#define DAY (24ull * HOUR)
#define REAL0 1800000000000ull

/* Asks every step_ms for as long as told, with the wall clock off by so much; the time at the end. */
static uint64_t run(struct queue_clock *c, uint64_t *mono, uint64_t for_ms, uint64_t step_ms, int64_t off_ms)
{
    uint64_t last = sched_queue_clock_now(c, (pr_mono){*mono}, (pr_wall){REAL0 + *mono + (uint64_t)off_ms}).ms;
    for (uint64_t end = *mono + for_ms; *mono < end;) {
        *mono += step_ms;
        uint64_t t = sched_queue_clock_now(c, (pr_mono){*mono}, (pr_wall){REAL0 + *mono + (uint64_t)off_ms}).ms;
        assert_true(t >= last);
        assert_true(t - last <= step_ms + step_ms / QUEUE_CLOCK_SHARE + 1);
        last = t;
    }
    return last;
}

static struct queue_clock leader(uint64_t mono)
{
    struct queue_clock c = {0};
    sched_queue_clock_lead(&c, (pr_mono){mono}, (pr_wall){REAL0 + mono}, &(struct queue_clock_past){.empty = true});
    return c;
}

static void test_follows_the_wall_clock(void **state)
{
    (void)state;
    uint64_t mono = 5000;
    struct queue_clock c = leader(mono);
    uint64_t t = run(&c, &mono, HOUR, 7, 0);
    assert_int_equal(t, REAL0 + mono);
    /* A step of one minute is absorbed within ten minutes, however often the time is asked for. */
    t = run(&c, &mono, 11 * MINUTE, 1, MINUTE);
    assert_int_equal(t, REAL0 + mono + MINUTE);
    t = run(&c, &mono, 21 * MINUTE, 1000, -MINUTE);
    assert_int_equal(t, REAL0 + mono - MINUTE);
}

static void test_a_week_too_far(void **state)
{
    (void)state;
    uint64_t mono = 0;
    struct queue_clock c = leader(mono);
    uint64_t t = run(&c, &mono, DAY, MINUTE, (int64_t)(7 * DAY));
    assert_int_equal(t, REAL0 + DAY + DAY / QUEUE_CLOCK_SHARE);
    /* Set right again: as if nothing had been. */
    t = run(&c, &mono, 2 * DAY, MINUTE, 0);
    assert_int_equal(t, REAL0 + mono);
}

static void test_an_hour_back(void **state)
{
    (void)state;
    uint64_t mono = 0;
    struct queue_clock c = leader(mono);
    uint64_t t = run(&c, &mono, HOUR, 1, -HOUR);
    assert_int_equal(t, REAL0 + HOUR - HOUR / QUEUE_CLOCK_SHARE);
}

static void test_a_new_leader_goes_on(void **state)
{
    (void)state;
    struct queue_clock c = {0};
    uint64_t mono = 1000, entry = REAL0 + mono - 3 * DAY; /* the group's time is behind this node's clock */
    sched_queue_clock_heard(&c, (pr_mono){mono}, (pr_wall){entry});
    mono += MINUTE;
    struct queue_clock_past past = {.last = {entry}, .ahead_ms = 5};
    sched_queue_clock_lead(&c, (pr_mono){mono}, (pr_wall){REAL0 + mono}, &past);
    uint64_t t = sched_queue_clock_now(&c, (pr_mono){mono}, (pr_wall){REAL0 + mono}).ms;
    assert_in_range(t, entry + MINUTE, entry + MINUTE + MINUTE / QUEUE_CLOCK_SHARE);
    /* Nor back, whatever its own clock says. */
    past.last.ms = t + 500;
    sched_queue_clock_lead(&c, (pr_mono){mono}, (pr_wall){REAL0 - DAY}, &past);
    assert_int_equal(sched_queue_clock_now(&c, (pr_mono){mono}, (pr_wall){REAL0 - DAY}).ms, t + 500);
}

static void test_after_all_stood_still(void **state)
{
    (void)state;
    static const struct {
        uint64_t last, real, want;
        bool empty;
        uint64_t ahead;
    } cases[] = {
        {REAL0, REAL0 + 8 * HOUR, REAL0 + 8 * HOUR, false, 0}, /* a night: what was due is due */
        {REAL0, REAL0 + 31 * DAY, REAL0 + 31 * DAY, false, 0},
        {REAL0, REAL0 + 365 * DAY, REAL0, false, 0}, /* the wrong year: nothing ends for it */
        {REAL0, REAL0 + 365 * DAY, REAL0 + 365 * DAY, true, 0},
        {REAL0, REAL0 - HOUR, REAL0, false, 0},
        /* The clock was wrong by a week before, too. */
        {REAL0, REAL0 + 7 * DAY + HOUR, REAL0 + HOUR, false, 7 * DAY},
        {REAL0, REAL0 - 7 * DAY + HOUR, REAL0 + HOUR, false, 0 - 7 * DAY},
        /* The last leader's clock was wrong, ours is right. */
        {REAL0, REAL0 + HOUR, REAL0 + HOUR, false, 0 - 7 * DAY},
        {REAL0, REAL0 + HOUR, REAL0 + HOUR, false, 7 * DAY},
        {REAL0, 0, REAL0, true, 0}, /* no battery */
        {0, REAL0, REAL0, true, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct queue_clock c = {0};
        struct queue_clock_past past = {{cases[i].last}, cases[i].ahead, cases[i].empty, false};
        sched_queue_clock_lead(&c, (pr_mono){9}, (pr_wall){cases[i].real}, &past);
        assert_int_equal(sched_queue_clock_now(&c, (pr_mono){9}, (pr_wall){cases[i].real}).ms, cases[i].want);
    }
}

static void test_outages_use_up_no_lifetime(void **state)
{
    (void)state;
    struct queue_outages o = {0};
    assert_false(sched_queue_outages_add(&o, (pr_wall){0}, (pr_wall){REAL0}));
    assert_false(sched_queue_outages_add(&o, (pr_wall){REAL0}, (pr_wall){REAL0 + DAY}));
    assert_true(sched_queue_outages_add(&o, (pr_wall){REAL0 + 2 * DAY}, (pr_wall){REAL0 + 12 * DAY}));
    assert_true(sched_queue_outages_add(&o, (pr_wall){REAL0 + 14 * DAY}, (pr_wall){REAL0 + 17 * DAY}));
    static const uint64_t mail[][3] = {/* days: received, stored expiry, real expiry */
                                       {0, 1, 1}, {0, 3, 13}, {0, 5, 18}, {12, 13, 13}, {13, 15, 18}, {0, 11, 22}, {0, 100, 100}};
    for (size_t i = 0; i < sizeof mail / sizeof *mail; i++)
        assert_int_equal(sched_queue_outages_expiry(&o, REAL0 + mail[i][0] * DAY, REAL0 + mail[i][1] * DAY), REAL0 + mail[i][2] * DAY);
    assert_int_equal(sched_queue_outages_ago(&o, REAL0 + 19 * DAY, DAY), REAL0 + 18 * DAY);
    assert_int_equal(sched_queue_outages_ago(&o, REAL0 + 19 * DAY, 3 * DAY), REAL0 + 13 * DAY);
    assert_int_equal(sched_queue_outages_ago(&o, REAL0 + 19 * DAY, 5 * DAY), REAL0 + DAY);
    assert_int_equal(sched_queue_outages_ago(&o, REAL0 + 19 * DAY, UINT64_MAX), 0);
}

static void test_one_wrong_clock_is_outvoted(void **state)
{
    (void)state;
    static const uint64_t AHEAD = REAL0 + 8 * DAY, BEHIND = REAL0 - 8 * DAY;
    const struct {
        uint64_t own;
        pr_wall others[4];
        size_t n;
        uint64_t queue, want;
        bool confirmed;
    } cases[] = {
        {AHEAD, {{0}}, 0, REAL0, AHEAD, false},
        {AHEAD, {{REAL0}, {REAL0 + 5}}, 2, 0, REAL0 + 5, true},
        {BEHIND, {{REAL0}, {REAL0}}, 2, BEHIND, REAL0, true},
        {REAL0, {{AHEAD}, {REAL0 + 5}}, 2, REAL0, REAL0, true},
        {REAL0, {{AHEAD}, {REAL0}, {BEHIND}, {REAL0}}, 4, 0, REAL0, true},
        {AHEAD, {{REAL0}, {REAL0}, {REAL0}}, 3, AHEAD, REAL0, true},
        /* One against one: the queue's time decides. */
        {AHEAD, {{REAL0}}, 1, REAL0 - HOUR, REAL0, false},
        {BEHIND, {{REAL0}}, 1, REAL0 - HOUR, REAL0 - HOUR, false},
        {REAL0, {{BEHIND}}, 1, REAL0 - 5, REAL0, false},
        {REAL0, {{REAL0 + 5}}, 1, BEHIND, REAL0, true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct queue_clock_vote v = sched_queue_clock_vote((pr_wall){cases[i].own}, cases[i].others, cases[i].n, (pr_wall){cases[i].queue});
        assert_int_equal(v.wall.ms, cases[i].want);
        assert_int_equal(v.confirmed, cases[i].confirmed);
    }
}

/* The minute in which the queue would adopt the wall clock, which is set in the minutes 0, 40 and 50; 0: never. */
static uint64_t adopted_in(uint64_t first_ms, uint64_t second_ms, uint64_t third_ms)
{
    struct queue_clock c = leader(0);
    struct queue_clock_step step = {0};
    for (uint64_t minute = 0; minute < 300; minute++) {
        pr_mono boot = {minute * MINUTE};
        pr_wall real = {REAL0 + boot.ms + (minute < 40 ? first_ms : minute < 50 ? second_ms : third_ms)};
        if (sched_queue_clock_step_lasts(&step, boot, sched_queue_clock_now(&c, boot, real), real))
            return minute;
    }
    return 0;
}

static void test_only_a_lasting_forward_step_is_adopted(void **state)
{
    (void)state;
    assert_int_equal(adopted_in(7 * DAY, 7 * DAY, 7 * DAY), 60);
    assert_int_equal(adopted_in(7 * DAY, 7 * DAY, 0), 0);
    assert_int_equal(adopted_in(7 * DAY, 0, 7 * DAY), 110);
    assert_int_equal(adopted_in(HOUR, HOUR, 7 * DAY), 110);
    assert_int_equal(adopted_in(365 * DAY, 365 * DAY, 365 * DAY), 0);
    assert_int_equal(adopted_in(0 - DAY, 0 - DAY, 0 - DAY), 0);
}

static void test_stale_mail(void **state)
{
    (void)state;
    static const struct {
        uint64_t lifetime, usual, due, arrival, now;
        bool stale;
    } cases[] = {
        {10 * MINUTE, 5 * DAY, 0, 0, 7 * DAY, true},
        {10 * MINUTE, 5 * DAY, 0, 0, 2 * HOUR, true},
        {10 * MINUTE, 5 * DAY, 0, 0, HOUR, false},
        {12 * HOUR, 5 * DAY, 0, 0, 20 * HOUR, false},
        {2 * DAY, 5 * DAY, 0, 0, 7 * DAY, false},
        {4 * HOUR, 4 * HOUR, 0, 0, 7 * DAY, false},
        {10 * MINUTE, 5 * DAY, 7 * DAY, 0, 7 * DAY, false}, /* an operator has released it */
        {10 * MINUTE, 5 * DAY, 0, 7 * DAY, 7 * DAY, false}, /* it came just before the queue's clock stepped */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct mail_envelope e = {.sender = PR_SLICE_LIT("a@x.example"), .arrival = {REAL0 + cases[i].arrival}};
        const struct untimely_facts f = {&e, REAL0, REAL0 + cases[i].lifetime, REAL0 + cases[i].due,
                                         REAL0 + cases[i].now, cases[i].usual, {REAL0 + cases[i].now}};
        assert_int_equal(sched_untimely_is_stale(&f), cases[i].stale);
        e.sender.len = 0;
        assert_false(sched_untimely_is_stale(&f));
    }
}

static void test_mail_scheduled_while_the_wall_clock_was_ahead(void **state)
{
    (void)state;
    const struct mail_envelope e = {.arrival = {REAL0 + 7 * DAY}, .timing.release = {REAL0 + 8 * DAY}};
    struct untimely_facts f = {&e, .received_ms = REAL0, .real = {REAL0 + 7 * DAY + HOUR}};
    f.now_ms = f.real.ms;
    f.expiry_ms = f.now_ms + HOUR;
    assert_int_equal(sched_untimely_early_ms(&f), 0);
    f.expiry_ms = REAL0 + 30 * DAY;
    assert_int_equal(sched_untimely_early_ms(&f), 23 * HOUR);
    f.real.ms = REAL0 + DAY; /* it was set back */
    assert_int_equal(sched_untimely_early_ms(&f), 0);
}

static void test_mail_scheduled_before_the_wall_clock_was_set_back(void **state)
{
    (void)state;
    struct mail_envelope e = {.arrival = {REAL0}, .timing.release = {REAL0 + 2 * HOUR}};
    struct untimely_facts f = {&e, REAL0, REAL0 + 5 * DAY, .now_ms = REAL0 + 2 * HOUR, .real = {REAL0 + HOUR}};
    assert_in_range(sched_untimely_early_ms(&f), 1, HOUR / 2);
    e.timing.hold_for_s = 2 * HOUR / 1000;
    assert_int_equal(sched_untimely_early_ms(&f), 0);
    e.timing.hold_for_s = 0;
    f.real.ms = REAL0 - 365 * DAY;
    assert_int_equal(sched_untimely_early_ms(&f), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_follows_the_wall_clock), cmocka_unit_test(test_a_week_too_far),
        cmocka_unit_test(test_an_hour_back),           cmocka_unit_test(test_a_new_leader_goes_on),
        cmocka_unit_test(test_after_all_stood_still),  cmocka_unit_test(test_outages_use_up_no_lifetime),
        cmocka_unit_test(test_one_wrong_clock_is_outvoted),
        cmocka_unit_test(test_only_a_lasting_forward_step_is_adopted),
        cmocka_unit_test(test_stale_mail),
        cmocka_unit_test(test_mail_scheduled_while_the_wall_clock_was_ahead),
        cmocka_unit_test(test_mail_scheduled_before_the_wall_clock_was_set_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
