/* When most of an application's requests fail, and when that is over. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ingress/shell/applications/requests.h"

enum { SECOND_MS = 1000, HOUR_MS = 3600 * SECOND_MS };

struct client {
    struct requests requests;
    pr_mono now;
};

/* Repeats the pattern, in which + is accepted. Returns after how many requests they first failed, or 0. */
static unsigned request(struct client *c, const char *pattern, unsigned times, uint64_t pause_ms)
{
    unsigned n = 0, first = 0;
    for (unsigned i = 0; i < times; i++)
        for (const char *p = pattern; *p != '\0'; p++) {
            c->now.ms += pause_ms;
            ing_requests_count(&c->requests, *p == '+', c->now);
            n++;
            if (first == 0 && ing_requests_fail(&c->requests))
                first = n;
        }
    return first;
}

static void only_a_majority_fails(void **state)
{
    (void)state;
    assert_int_equal(request(&(struct client){0}, "++-", 1000, SECOND_MS), 0);
    assert_int_equal(request(&(struct client){0}, "-", 100, SECOND_MS), REQUESTS_SAMPLE);
    assert_int_not_equal(request(&(struct client){0}, "+--", 100, SECOND_MS), 0);
}

static void a_good_past_is_soon_forgotten(void **state)
{
    struct client busy = {0}, quiet = {0};
    (void)state;
    assert_int_equal(request(&busy, "+", 36000, 100), 0);
    assert_in_range(request(&busy, "-", 36000, 100), 100, 1200);
    assert_int_equal(request(&quiet, "+", 1000, HOUR_MS), 0);
    assert_in_range(request(&quiet, "-", 100, HOUR_MS), REQUESTS_SAMPLE, 4 * REQUESTS_SAMPLE);
}

static void a_repair_ends_it(void **state)
{
    struct client c = {0};
    (void)state;
    assert_int_not_equal(request(&c, "-", 1000, 10), 0);
    (void)request(&c, "+", REQUESTS_SAMPLE, 10);
    assert_int_equal(request(&c, "-", 1, 10), 0);
    assert_int_not_equal(request(&c, "-", 1000, 10), 0);
    assert_int_equal(request(&c, "+-", 1, HOUR_MS), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_majority_fails),
        cmocka_unit_test(a_good_past_is_soon_forgotten),
        cmocka_unit_test(a_repair_ends_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
