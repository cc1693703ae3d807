/* The rate loop by itself. tests/sim/sim_receivers.c measures how well it finds a rate. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/mail/smtp/throttle.h"

enum { HOUR_MS = 3600 * 1000, FULL_PER_HOUR = 36000 };

struct run {
    struct mail_throttle t;
    int64_t now;
    bool wordless;
    uint64_t seed;
};

static uint32_t rate(const struct run *r) { return pr_throttle_per_hour(&r->t, r->now); }

static uint32_t gap_ms(const struct run *r)
{
    return HOUR_MS / (rate(r) == 0 ? FULL_PER_HOUR : PR_MIN(rate(r), (uint32_t)FULL_PER_HOUR));
}

/* Offers up to ten messages a second to a host that defers at random. Returns how many it has offered. */
static unsigned offer(struct run *r, int64_t seconds, unsigned deferred_percent)
{
    struct pr_rng rng;
    unsigned n = 0;
    pr_rng_init(&rng, 1 + r->seed);
    for (int64_t end = r->now + seconds * 1000; r->now < end; n++) {
        bool deferred = pr_rng_below(&rng, 100) < deferred_percent;
        const struct mail_pushback p = {.throttled = deferred && !r->wordless, .deferred = deferred && r->wordless};
        r->now += gap_ms(r);
        pr_throttle_step(&r->t, !deferred, &p, true, r->now);
    }
    return n;
}

/* One message a second, so none waits. */
static void trickle(struct run *r, int seconds, bool deferred)
{
    for (int i = 0; i < seconds; i++) {
        r->now += 1000;
        pr_throttle_step(&r->t, !deferred, &(struct mail_pushback){.throttled = deferred}, false, r->now);
    }
}

static void restart(struct run *r)
{
    struct mail_learned row = {0};
    pr_throttle_save(&r->t, HOUR_MS, &row);
    pr_throttle_load(&r->t, HOUR_MS, &row);
}

/* The host takes 100 messages in each minute. Returns how many it has deferred. */
static unsigned offer_to_quota(struct run *r, int minutes)
{
    unsigned deferred = 0;
    for (int64_t last = r->now / 60000 + minutes, minute = 0, n = 0; r->now / 60000 < last;) {
        r->now += gap_ms(r);
        n = r->now / 60000 == minute ? n + 1 : 1;
        minute = r->now / 60000;
        deferred += n > 100;
        pr_throttle_step(&r->t, n <= 100, &(struct mail_pushback){.throttled = n > 100}, true, r->now);
    }
    return deferred;
}

/* The host takes so many in the second that begins with a message. Returns the percentage that it has deferred. */
static unsigned offer_to_low_limit(struct run *r, unsigned per_second, unsigned messages)
{
    unsigned deferred = 0, n = 0;
    int64_t second_ends = 0;
    for (unsigned i = 0; i < messages; i++) {
        r->now += gap_ms(r);
        n = r->now < second_ends ? n + 1 : 1;
        second_ends = n == 1 ? r->now + 1000 : second_ends;
        deferred += n > per_second;
        pr_throttle_step(&r->t, n <= per_second, &(struct mail_pushback){.throttled = n > per_second}, true, r->now);
        assert_int_not_equal(r->t.state, THROTTLE_TOLERANT);
    }
    return messages == 0 ? 100 : 100 * deferred / messages;
}

static void test_a_low_limit_is_found_and_kept(void **state)
{
    (void)state;
    for (unsigned per_second = 1; per_second <= 3; per_second++) {
        struct run r = {0};
        assert_in_range(offer_to_low_limit(&r, per_second, 300), 1, 10);
        assert_in_range(r.now * per_second, 1, 400 * 1000);
    }
}

static void test_a_limit_of_ten_a_minute_is_not_taken_for_chance(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct run r = {0};
        struct pr_rng rng;
        double tokens = 10;
        pr_rng_init(&rng, seed);
        while (r.now < INT64_C(2) * HOUR_MS) {
            uint64_t ms = pr_rng_jitter(&rng, gap_ms(&r), 10);
            r.now += (int64_t)ms;
            tokens = PR_MIN(tokens + (double)ms / 6000, 10.0);
            bool taken = tokens >= 1;
            tokens -= taken;
            pr_throttle_step(&r.t, taken, &(struct mail_pushback){.throttled = !taken}, true, r.now);
            assert_int_not_equal(r.t.state, THROTTLE_TOLERANT);
        }
    }
}

struct counted {
    unsigned taken, deferred;
};

/* The host keeps a moving average over a minute, as Exim does. strict: deferred messages count too. */
static struct counted offer_to_average(struct run *r, unsigned per_hour, bool strict, int minutes)
{
    struct counted n = {0};
    double used = 0;
    for (int64_t end = r->now + minutes * INT64_C(60000); r->now < end;) {
        double passed = gap_ms(r) / 60000.0;
        r->now += gap_ms(r);
        used /= 1 + passed + passed * passed / 2;
        bool taken = used + 1 <= per_hour / 60.0;
        used += taken || strict;
        n.taken += taken;
        n.deferred += !taken;
        pr_throttle_step(&r->t, taken, &(struct mail_pushback){.throttled = !taken}, true, r->now);
    }
    return n;
}

static void sleep_for_a_day(struct run *r)
{
    struct mail_learned row = {.written_ms = (uint64_t)r->now};
    pr_throttle_save(&r->t, 0, &row);
    pr_throttle_load(&r->t, 0, &row);
    r->now += INT64_C(24) * HOUR_MS;
}

static void test_a_low_limit_is_probed_seldom_and_outlasts_the_night(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 30; i++) {
        struct run r = {0};
        unsigned per_hour = 600 + i / 2 * 200;
        (void)offer_to_average(&r, per_hour, i % 2, 30);
        sleep_for_a_day(&r);
        assert_in_range(rate(&r), per_hour / 2, per_hour * 5 / 4);
        const struct counted n = offer_to_average(&r, per_hour, i % 2, 60);
        assert_in_range(n.taken, per_hour * 2 / 3, per_hour);
        assert_in_range(n.deferred, 0, n.taken / 20);
    }
}

static void test_mail_that_only_seemed_exempt_does_not_lift_the_rate_twice(void **state)
{
    struct run r = {0};
    (void)state;
    (void)offer_to_quota(&r, 5);
    for (int round = 0; round < 2; round++) {
        while (r.t.state != THROTTLE_PACED)
            (void)offer(&r, 1, 0);
        pr_throttle_step(&r.t, 12, &(struct mail_pushback){.exempt = 12}, true, r.now);
        assert_int_equal(rate(&r) == 0, round == 0);
        (void)offer(&r, 20, 100);
    }
}

static void test_a_low_limit_that_was_lifted_is_forgotten(void **state)
{
    struct run r = {0};
    (void)state;
    (void)offer_to_average(&r, 900, false, 120);
    sleep_for_a_day(&r);
    (void)offer(&r, 3600, 0);
    assert_int_equal(r.t.state, THROTTLE_OPEN);
    (void)offer(&r, 10, 100);
    (void)offer(&r, 60, 0);
    assert_int_equal(gap_ms(&r), HOUR_MS / FULL_PER_HOUR);
}

static void test_a_long_partial_failure_is_no_low_limit(void **state)
{
    (void)state;
    for (unsigned percent = 20; percent <= 70; percent += 2) {
        struct run r = {0};
        (void)offer(&r, 120, 0);
        (void)offer(&r, 1800, percent);
        assert_int_equal(r.t.failed_rises, 0);
    }
}

static void test_a_partial_failure_in_a_trickle_does_not_slow_a_mailing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct run r = {0};
        struct pr_rng rng;
        pr_rng_init(&rng, seed);
        uint64_t percent = 20 + pr_rng_below(&rng, 51);
        trickle(&r, 120, false);
        for (int64_t ends = r.now + 50000; r.now < ends + 30000;) {
            bool deferred = r.now < ends && pr_rng_below(&rng, 100) < percent;
            bool waits = gap_ms(&r) > 1000;
            r.now += waits ? gap_ms(&r) : 1000;
            pr_throttle_step(&r.t, !deferred, &(struct mail_pushback){.throttled = deferred}, waits, r.now);
        }
        assert_in_range(offer(&r, 60, 0), 300, 600);
    }
}

static void test_hiccups_in_a_trickle_teach_no_rate(void **state)
{
    struct run r = {0};
    (void)state;
    for (int i = 0; i < 4; i++) {
        trickle(&r, 90, false);
        trickle(&r, 10, true);
        assert_int_equal(r.t.state, THROTTLE_PAUSED);
        if (i == 3)
            restart(&r);
        trickle(&r, 1, false);
        assert_int_equal(rate(&r), 0);
    }
}

static void test_a_trickle_does_not_dilute_the_rate_of_a_mailing(void **state)
{
    struct run r = {0};
    (void)state;
    trickle(&r, 300, false);
    (void)offer(&r, 4, 0);
    while (r.t.state == THROTTLE_OPEN) {
        r.now += 200;
        pr_throttle_step(&r.t, 2, &(struct mail_pushback){.throttled = 1}, true, r.now);
    }
    assert_in_range(rate(&r), FULL_PER_HOUR * 9 / 10, FULL_PER_HOUR);
}

static void test_quiet_minutes_are_no_part_of_a_pause(void **state)
{
    struct run r = {0};
    (void)state;
    (void)offer(&r, 10, 0);
    trickle(&r, 8, true);
    r.now += HOUR_MS / 60;
    assert_in_range(offer(&r, 60, 0), 250, 600); /* the first message waits for its turn as a probe */
    assert_int_equal(rate(&r), 0);
}

static void test_an_unconfirmed_rate_doubles(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        struct run r = {0};
        (void)offer(&r, 20, 0);
        (void)offer(&r, 120, 100);
        (void)offer(&r, 1, 0);
        assert_in_range(rate(&r), 1, FULL_PER_HOUR / 4);
        if (i % 2 == 1)
            restart(&r);
        (void)offer(&r, 40, i < 2 ? 0 : 2);
        assert_int_equal(offer(&r, 10, 0), 100);
    }
}

static void test_a_confirmed_rate_holds_and_outlasts_an_outage(void **state)
{
    struct run r = {0};
    (void)state;
    (void)offer_to_quota(&r, 60);
    assert_in_range(offer_to_quota(&r, 60), 0, 30);
    assert_in_range(rate(&r), 5400, 6600);
    (void)offer(&r, 600, 100);
    (void)offer(&r, 1, 0);
    assert_in_range(rate(&r), 5400, 6600);
}

static void test_a_back_off_does_not_hold_a_mailing_to_a_trickle(void **state)
{
    struct run r = {0};
    (void)state;
    trickle(&r, 300, false);
    pr_throttle_back_off(&r.t, HOUR_MS, r.now);
    r.now += HOUR_MS;
    assert_in_range(offer(&r, 20, 0), 10, 20);
    (void)offer(&r, 60, 0);
    assert_int_equal(offer(&r, 10, 0), 100);
}

static void test_deferrals_at_random_cost_little(void **state)
{
    enum { SEEDS = 9, MORE_SEEDS = 30 };
    static const struct {
        unsigned deferred, most_get, all_get; /* percent */
    } rows[] = {{2, 98, 98}, {4, 85, 65}, {8, 70, 70}, {20, 70, 70}, {40, 60, 45}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        unsigned good = 0;
        for (uint64_t seed = 0; seed < MORE_SEEDS; seed++) {
            unsigned got = offer(&(struct run){.seed = seed}, 3600, rows[i].deferred) * 100 / FULL_PER_HOUR;
            assert_in_range(got, rows[i].all_get, 100);
            good += seed < SEEDS && got >= rows[i].most_get;
        }
        assert_in_range(good, SEEDS / 2 + 1, SEEDS);
    }
}

/* An application submits mail as fast as it leaves, until the quota is used up. */
static void use_up_quota(struct run *r, unsigned per_minute, unsigned submitted_per_minute)
{
    for (unsigned n = 0; r->t.state != THROTTLE_PAUSED; n++) {
        r->now += 60000 / submitted_per_minute;
        const struct mail_pushback p = {.throttled = n >= per_minute};
        pr_throttle_step(&r->t, n < per_minute, &p, false, r->now);
    }
}

static void test_a_quota_is_probed_when_its_minute_ends_and_shown_meanwhile(void **state)
{
    static const unsigned rows[][2] = {{60, 800}, {240, 800}, {240, 290}, {600, 800}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct run r = {0};
        uint32_t per_hour = rows[i][0] * 60, probes = 0;
        use_up_quota(&r, rows[i][0], rows[i][1]);
        while (r.t.state == THROTTLE_PAUSED) {
            assert_in_range(pr_throttle_learned_per_hour(&r.t, r.now), per_hour * 9 / 10, per_hour);
            for (int64_t last = r.now; r.now < last + gap_ms(&r);)
                r.now += 100;
            bool renewed = r.now > 61000;
            probes++;
            pr_throttle_step(&r.t, renewed, &(struct mail_pushback){.throttled = !renewed}, true, r.now);
        }
        assert_in_range(r.now, 61000, 63500);
        assert_in_range(probes, 1, 9);
        (void)offer(&r, 60, 0);
        assert_in_range(rate(&r), per_hour * 9 / 10, per_hour);
    }
}

static void test_a_moving_average_is_found_with_few_deferrals(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 20; i++) {
        struct run r = {0};
        unsigned per_minute = 60 + i / 2 * 50;
        const struct counted n = offer_to_average(&r, per_minute * 60, i % 2, 4);
        assert_in_range(n.taken, 4 * per_minute * 9 / 10, 5 * per_minute);
        assert_in_range(n.deferred, 1, n.taken / 20);
    }
}

static void test_a_used_up_quota_is_only_probed(void **state)
{
    struct run r = {0};
    (void)state;
    (void)offer(&r, 5, 0);
    assert_in_range(offer(&r, 50, 100), 8, 16);
    assert_in_range(offer(&r, 3600, 100), 50, 70);
}

static void test_a_pause_is_slower_than_the_rate_that_was_refused(void **state)
{
    struct run r = {0};
    const struct mail_learned row = {.per_hour = 600, .span_ms = 30000, .confirmed_ms = 60000};
    (void)state;
    pr_throttle_load(&r.t, 0, &row);
    while (r.t.state == THROTTLE_PACED)
        (void)offer(&r, 1, 100);
    assert_in_range(rate(&r), 1, 599);
}

static void test_transactional_mail_hurries_only_its_pause(void **state)
{
    struct run r = {0};
    (void)state;
    (void)offer(&r, 3, 0);
    (void)offer(&r, 40, 100);
    assert_true(HOUR_MS / rate(&r) > 8000);
    pr_throttle_hurry(&r.t);
    assert_int_equal(HOUR_MS / rate(&r), 8000);
    (void)offer(&r, 200, 100);
    assert_int_equal(HOUR_MS / rate(&r), 10000);
    (void)offer(&r, 600, 100);
    assert_int_equal(HOUR_MS / rate(&r), THROTTLE_URGENT_PAUSE_MAX_MS);
    (void)offer(&r, 100, 0);
    (void)offer(&r, 300, 100);
    assert_true(HOUR_MS / rate(&r) >= THROTTLE_PAUSE_MAX_MS);
}

static void test_a_quota_by_the_minute_is_not_doubled(void **state)
{
    (void)state;
    for (int wordless = 0; wordless < 2; wordless++) {
        struct run r = {.wordless = wordless};
        (void)offer(&r, 10, 0);
        (void)offer(&r, 5, 100);
        pr_throttle_hurry(&r.t);
        (void)offer(&r, 39, 100);
        (void)offer(&r, 90, 0);
        assert_int_equal(rate(&r) > 7000, wordless);
        (void)offer(&r, 150, 0); /* it was an outage after all */
        assert_int_equal(offer(&r, 10, 0), 100);
    }
}

static void test_one_minute_like_a_quota_does_not_slow_the_next_mailing(void **state)
{
    struct run r = {0};
    (void)state;
    (void)offer(&r, 4, 0);
    (void)offer(&r, 55, 100);
    (void)offer(&r, 5, 0);
    assert_in_range(rate(&r), 2000, 2400);
    r.now += 70 * 1000;
    (void)offer(&r, 45, 0);
    assert_int_equal(offer(&r, 10, 0), 100);
}

/* The host takes so many in any 60 seconds, and defers one in forty anyway. Returns how many it has taken of the
 * mailing. */
static unsigned offer_after_codes(struct run *r, unsigned per_minute, unsigned codes, unsigned minutes)
{
    int64_t *taken_at = pr_calloc(FULL_PER_HOUR, sizeof *taken_at);
    int64_t end = r->now + (codes + 6 * minutes) * INT64_C(10000);
    unsigned n = 0;
    for (unsigned offered = 1; r->now < end; offered++) {
        r->now += n < codes ? 10000 : gap_ms(r);
        bool taken = offered % 40 != 0 && (n < per_minute || r->now - taken_at[n - per_minute] >= 60000);
        if (taken)
            taken_at[n++] = r->now;
        pr_throttle_step(&r->t, taken, &(struct mail_pushback){.throttled = !taken}, n > codes, r->now);
    }
    pr_free(taken_at);
    return n - codes;
}

static void test_a_limit_on_the_last_minute_does_not_sink_the_rate(void **state)
{
    (void)state;
    for (unsigned per_minute = 100; per_minute <= 500; per_minute += 20)
        for (unsigned codes = 0; codes <= 12; codes++)
            assert_in_range(offer_after_codes(&(struct run){0}, per_minute, codes, 4), 2 * per_minute, 5 * per_minute);
}

static void test_greylisting_without_words_is_no_limit(void **state)
{
    struct run r = {.wordless = true};
    (void)state;
    assert_int_equal(offer(&r, 60, 100), 600);
    (void)offer(&r, 10, 0);
    assert_in_range(offer(&r, 240, 100), 10, 30);
    (void)offer(&r, 180, 100);
    assert_int_equal(offer(&r, 60, 100), 600);
}

static void test_a_lesson_fades_alike_in_a_stored_copy(void **state)
{
    struct run r = {0};
    struct mail_learned row = {0};
    struct mail_throttle copy;
    (void)state;
    (void)offer(&r, 10, 0);
    (void)offer(&r, 50, 100);
    (void)offer(&r, 1, 0);
    assert_in_range(rate(&r), 3500, 6000);
    pr_throttle_save(&r.t, HOUR_MS, &row);
    pr_throttle_load(&copy, HOUR_MS + r.now, &row); /* its clock starts anew */
    for (int64_t ms = 0; ms < HOUR_MS / 6; ms += 1000, r.now += 1000)
        assert_int_equal(pr_throttle_per_hour(&copy, ms), rate(&r));
    assert_int_equal(rate(&r), 0);
}

static void test_a_back_off_resumes_below_its_cause(void **state)
{
    struct run r = {0};
    (void)state;
    (void)offer(&r, 60, 0);
    pr_throttle_back_off(&r.t, HOUR_MS, r.now);
    r.now += HOUR_MS;
    assert_in_range(offer(&r, 60, 0), 440, 460);
}

static void test_greylisted_probes_end_a_pause(void **state)
{
    struct run r = {.now = HOUR_MS};
    const struct mail_pushback greylisted = {.answered = 1};
    (void)state;
    for (int i = 0; i < 3; i++) {
        trickle(&r, 5, true);
        pr_throttle_step(&r.t, 0, &greylisted, true, ++r.now);
        assert_int_equal(r.t.state, THROTTLE_PAUSED);
    }
    pr_throttle_step(&r.t, 0, &greylisted, true, ++r.now);
    assert_int_equal(rate(&r), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_hiccups_in_a_trickle_teach_no_rate),
        cmocka_unit_test(test_a_partial_failure_in_a_trickle_does_not_slow_a_mailing),
        cmocka_unit_test(test_a_limit_of_ten_a_minute_is_not_taken_for_chance),
        cmocka_unit_test(test_a_trickle_does_not_dilute_the_rate_of_a_mailing),
        cmocka_unit_test(test_one_minute_like_a_quota_does_not_slow_the_next_mailing),
        cmocka_unit_test(test_a_limit_on_the_last_minute_does_not_sink_the_rate),
        cmocka_unit_test(test_quiet_minutes_are_no_part_of_a_pause),
        cmocka_unit_test(test_an_unconfirmed_rate_doubles),
        cmocka_unit_test(test_a_low_limit_is_found_and_kept),
        cmocka_unit_test(test_a_low_limit_is_probed_seldom_and_outlasts_the_night),
        cmocka_unit_test(test_mail_that_only_seemed_exempt_does_not_lift_the_rate_twice),
        cmocka_unit_test(test_a_low_limit_that_was_lifted_is_forgotten),
        cmocka_unit_test(test_a_long_partial_failure_is_no_low_limit),
        cmocka_unit_test(test_a_confirmed_rate_holds_and_outlasts_an_outage),
        cmocka_unit_test(test_a_back_off_does_not_hold_a_mailing_to_a_trickle),
        cmocka_unit_test(test_deferrals_at_random_cost_little),
        cmocka_unit_test(test_a_quota_is_probed_when_its_minute_ends_and_shown_meanwhile),
        cmocka_unit_test(test_a_moving_average_is_found_with_few_deferrals),
        cmocka_unit_test(test_a_used_up_quota_is_only_probed),
        cmocka_unit_test(test_a_pause_is_slower_than_the_rate_that_was_refused),
        cmocka_unit_test(test_transactional_mail_hurries_only_its_pause),
        cmocka_unit_test(test_a_quota_by_the_minute_is_not_doubled),
        cmocka_unit_test(test_greylisting_without_words_is_no_limit),
        cmocka_unit_test(test_greylisted_probes_end_a_pause),
        cmocka_unit_test(test_a_lesson_fades_alike_in_a_stored_copy),
        cmocka_unit_test(test_a_back_off_resumes_below_its_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
