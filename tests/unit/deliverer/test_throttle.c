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
};

static uint32_t rate(const struct run *r) { return pr_throttle_per_hour(&r->t, r->now); }

/* Offers up to ten messages a second to a host that defers at random. Returns how many it has offered. */
static unsigned offer(struct run *r, int64_t seconds, unsigned deferred_percent)
{
    struct pr_rng rng;
    unsigned n = 0;
    pr_rng_init(&rng, 1);
    for (int64_t end = r->now + seconds * 1000; r->now < end; n++) {
        bool deferred = pr_rng_below(&rng, 100) < deferred_percent;
        const struct mail_pushback p = {.throttled = deferred && !r->wordless, .deferred = deferred && r->wordless};
        r->now += HOUR_MS / (rate(r) == 0 ? FULL_PER_HOUR : PR_MIN(rate(r), (uint32_t)FULL_PER_HOUR));
        pr_throttle_step(&r->t, !deferred, &p, r->now);
    }
    return n;
}

static void test_deferrals_at_random_cost_little(void **state)
{
    static const unsigned rows[][2] = {{2, 98}, {4, 85}, {8, 70}, {20, 70}, {40, 60}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        assert_in_range(offer(&(struct run){0}, 3600, rows[i][0]) * 100 / FULL_PER_HOUR, rows[i][1], 100);
}

static void test_a_used_up_quota_is_only_probed(void **state)
{
    struct run r = {0};
    (void)state;
    (void)offer(&r, 5, 0);
    assert_in_range(offer(&r, 50, 100), 8, 16);
    assert_in_range(offer(&r, 3600, 100), 50, 70);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_deferrals_at_random_cost_little),
        cmocka_unit_test(test_a_used_up_quota_is_only_probed),
        cmocka_unit_test(test_greylisting_without_words_is_no_limit),
        cmocka_unit_test(test_a_lesson_fades_alike_in_a_stored_copy),
        cmocka_unit_test(test_a_back_off_resumes_below_its_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
