/* Sending hours in real time zones, compared with the clock that the C library shows there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "scheduler/core/forecast.h"
#include "scheduler/state/hours_book.h"

enum { HOUR_MS = 60 * HOURS_MINUTE_MS, DAY_MS = 24 * HOUR_MS, ROUNDS = 60, SPAN = 4 * HOURS_DAY_MINUTES };

#define NAME PR_SLICE_LIT("campaign")

static const struct sched_hours *set(struct hours_book *b, const char *hours, const char *zone)
{
    assert_null(sched_hours_book_set(b, NAME, pr_slice_str(hours), pr_slice_str(zone)));
    return sched_hours_of(sched_hours_book_find(b, NAME));
}

static uint64_t draw(uint64_t *seed, uint64_t below)
{
    *seed = pr_hash_u64(*seed + 1);
    return *seed % below;
}

static struct tm local(uint64_t ms)
{
    struct tm tm;
    assert_non_null(localtime_r(&(time_t){(time_t)(ms / 1000)}, &tm));
    return tm;
}

/* Two days before the clock is changed, if that happens within a year. */
static uint64_t before_a_change(uint64_t ms)
{
    for (unsigned day = 0; day < 366 && local(ms).tm_gmtoff == local(ms + 2ULL * DAY_MS).tm_gmtoff; day++)
        ms += DAY_MS;
    return ms;
}

static void compare_minutes(const struct sched_hours *h, uint64_t from_ms)
{
    uint64_t open_ms = 0, last_ms = 0;
    for (uint64_t ms = from_ms; ms < from_ms + (uint64_t)SPAN * HOURS_MINUTE_MS; ms += HOURS_MINUTE_MS) {
        uint32_t minute = (uint32_t)(local(ms).tm_hour * 60 + local(ms).tm_min);
        bool open = h->from < h->to ? minute >= h->from && minute < h->to : minute >= h->from || minute < h->to;
        assert_int_equal(sched_hours_are_open(h, ms), open);
        assert_int_equal(sched_hours_last(h, from_ms, ms), open ? ms : last_ms);
        if (!open)
            continue;
        assert_int_equal(sched_hours_after(h, from_ms, open_ms), ms);
        open_ms += HOURS_MINUTE_MS;
        last_ms = ms + HOURS_MINUTE_MS - 1;
    }
}

static void test_any_hours_around_a_change_of_the_clock(void **state)
{
    static const char *const zones[] = {"Europe/Berlin",  "America/Santiago", "Australia/Lord_Howe", "America/Nuuk",
                                        "Asia/Kathmandu", "Pacific/Chatham",  "Pacific/Kiritimati",  "UTC"};
    (void)state;
    for (uint64_t round = 0, seed = 0; round < ROUNDS; round++) {
        struct hours_book book = {0};
        const char *zone = zones[round % PR_ARRAY_LEN(zones)];
        assert_int_equal(setenv("TZ", zone, 1), 0);
        tzset();
        struct sched_hours h = *set(&book, "08:00-20:00", zone);
        uint64_t latest = round % 3 == 0 ? HOURS_DAY_MINUTES : 4 * 60; /* clocks are changed at night */
        h.from = (uint32_t)draw(&seed, latest);
        h.to = (uint32_t)((h.from + 1 + draw(&seed, latest - 1)) % latest);
        compare_minutes(&h, before_a_change((20000 + draw(&seed, 7000)) * DAY_MS + draw(&seed, 24) * HOUR_MS));
        sched_hours_book_fini(&book);
    }
}

static void test_as_people_write_them(void **state)
{
    static const char *const right[][2] = {{"8:00-20:00", "08:00-20:00"},
                                           {"22:00 - 6:30", "22:00-06:30"},
                                           {"09:00\xe2\x80\x93"
                                            "17:00",
                                            "09:00-17:00"},
                                           {"18:00-24:00", "18:00-24:00"},
                                           {"18:00-00:00", "18:00-00:00"},
                                           {"09:00-05:00", "09:00-05:00"}};
    static const char *const wrong[] = {"",
                                        "8-20",
                                        "08:00",
                                        "08:00-",
                                        "9:00-5:00",
                                        "8am-8pm",
                                        "08:60-09:00",
                                        "08:00-24:01",
                                        "24:00-08:00",
                                        "08:00-08:00",
                                        "0:00-24:00",
                                        "08:00-12:00,14:00-18:00",
                                        "-1:00-08:00"};
    static const char *const no_zones[] = {"",     "Berlin", "UTC+2",     "+02:00",
                                           "CEST", "Europe", "localtime", "Etc/../UTC"};
    struct hours_book book = {0};
    struct pr_buf text = {0};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(right); i++) {
        pr_buf_clear(&text);
        sched_hours_write(set(&book, right[i][0], "UTC"), &text);
        assert_string_equal(pr_buf_cstr(&text), right[i][1]);
    }
    assert_null(set(&book, "any", ""));
    for (size_t i = 0; i < PR_ARRAY_LEN(wrong); i++)
        assert_non_null(sched_hours_book_set(&book, NAME, pr_slice_str(wrong[i]), PR_SLICE_LIT("UTC")));
    for (size_t i = 0; i < PR_ARRAY_LEN(no_zones); i++)
        assert_non_null(sched_hours_book_set(&book, NAME, PR_SLICE_LIT("08:00-20:00"), pr_slice_str(no_zones[i])));
    assert_null(sched_hours_book_find(&book, NAME));
    pr_buf_fini(&text);
    sched_hours_book_fini(&book);
}

static void test_hours_in_an_unknown_zone_never_begin(void **state)
{
    const struct sched_hours h = {.from = 0, .to = 600};
    (void)state;
    assert_false(sched_hours_are_open(&h, DAY_MS));
    assert_int_equal(sched_hours_after(&h, DAY_MS, 0), UINT64_MAX);
    assert_int_equal(sched_hours_last(&h, DAY_MS, 2ULL * DAY_MS), 0);
}

/* Of a cap of 1,000 a day, bulk mail gets 900, and 75 more in the day's last hour. */
static void test_the_forecast(void **state)
{
    static const unsigned cap[] = {1000};
    const uint64_t midnight = 20000ULL * DAY_MS;
    const struct forecast_budget budget = {.calendar = {cap, 1, .cap = true}};
    struct forecast f = {&budget, 1, MAIL_CLASS_BULK, .from = {midnight + 21ULL * HOUR_MS}};
    struct hours_book book = {0};
    (void)state;
    assert_int_equal(sched_forecast_end(&f, 950).ms, midnight + 23ULL * HOUR_MS);
    f.hours = set(&book, "08:30-20:00", "UTC");
    assert_int_equal(sched_forecast_end(&f, 900).ms, midnight + DAY_MS + 17ULL * HOUR_MS / 2);
    assert_int_equal(sched_forecast_end(&f, 950).ms, midnight + 2ULL * DAY_MS + 17ULL * HOUR_MS / 2);
    f.hours = set(&book, "08:30-20:00", "Asia/Tokyo");
    assert_int_equal(sched_forecast_end(&f, 950).ms, midnight + 47ULL * HOUR_MS / 2);
    assert_int_equal(sched_forecast_end(&f, 1000).ms, midnight + DAY_MS);
    sched_hours_book_fini(&book);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_hours_around_a_change_of_the_clock), cmocka_unit_test(test_as_people_write_them),
        cmocka_unit_test(test_hours_in_an_unknown_zone_never_begin), cmocka_unit_test(test_the_forecast)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
