/* Budgets that follow accepted mail, and the forecast. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "scheduler/core/forecast.h"
#include "scheduler/core/warmup_volume.h"

enum { FIRST = 1000, HOUR_MS = 3600 * 1000, SEEDS = 200 };
static const unsigned days[] = {50, 75, 110, 170, 250, 380, 570};
static const struct quota_calendar calendar = {days, PR_ARRAY_LEN(days), FIRST, .by_volume_day = 1};

static pr_wall at(uint64_t day, uint64_t hour) { return (pr_wall){(FIRST + day) * warmup_day_ms + hour * HOUR_MS}; }

static uint64_t amount_on(struct warmup_record *r, const struct quota_calendar *c, uint64_t day)
{
    (void)sched_warmup_advance(r, c, at(day, 0));
    return sched_warmup_amount(r, c);
}

static uint64_t draw(uint64_t *seed, uint64_t below)
{
    *seed = pr_hash_u64(*seed + 1);
    return *seed % below;
}

/* 0.5.0 skips any multiple of 16 octets after the reason, and writes none. */
static struct warmup_record stored(const struct warmup_record *r, bool by_0_5)
{
    enum { OLD_BYTES = 39 };
    struct pr_buf b = {0};
    struct warmup_record back;
    sched_warmup_encode(r, &b);
    assert_int_equal((b.len - OLD_BYTES) % 16, 0);
    assert_int_equal(sched_warmup_decode(pr_slice(b.ptr, by_0_5 ? OLD_BYTES : b.len), &back), 0);
    pr_buf_fini(&b);
    return back;
}

static void test_steps(void **state)
{
    static const struct {
        uint64_t day, amount, accepted;
        bool bad;
    } rows[] = {
        {30, 50, 24, false},   /* the dates have passed without mail */
        {31, 50, 25, false},   /* too little was accepted */
        {38, 75, 75, true},    /* a week is one step */
        {45, 75, 38, false},   /* quiet days do not make up for a bad one */
        {76, 110, 110, false}, /* a month's pause costs nothing */
        {77, 170, 170, false}, /* the last busy day */
        {113, 250, 1, false},  /* a trickle does not end a pause */
        {114, 170, 0, false},  /* 30 days and a week */
        {121, 110, 0, false},  /* another week */
        {999, 50, 0, false},
    };
    struct warmup_record r = {0};
    (void)state;
    (void)sched_warmup_advance(&r, &calendar, (pr_wall){at(0, 0).ms - 1});
    assert_int_equal(sched_warmup_amount(&r, &calendar), 0);
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        r.lent = amount_on(&r, &calendar, rows[i].day);
        assert_int_equal(r.lent, rows[i].amount);
        r.accepted[MAIL_CLASS_BULK] = rows[i].accepted;
        r.bad = rows[i].bad;
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(days); i++)
        r.accepted[MAIL_CLASS_NORMAL] = amount_on(&r, &calendar, 1000 + i);
    assert_int_equal(amount_on(&r, &calendar, 2000), UINT64_MAX);
    assert_int_equal(amount_on(&r, &calendar, 3000), UINT64_MAX);
}

static void test_records_of_0_5(void **state)
{
    static const struct {
        uint64_t last_used, switched, amount;
    } rows[] = {{4, 4, 250}, {3, 4, 250}, {0, 6, 75}, {0, 7, UINT64_MAX}};
    struct quota_calendar c = calendar;
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct warmup_record r = stored(&(struct warmup_record){FIRST, FIRST + rows[i].last_used, .lent = 20}, true);
        c.by_volume_day = FIRST + rows[i].switched;
        assert_int_equal(amount_on(&r, &c, rows[i].switched), rows[i].amount);
        assert_int_equal(amount_on(&r, &c, 25), rows[i].amount);
        r = stored(&r, true);
        assert_int_equal(sched_warmup_budget(&r, days, PR_ARRAY_LEN(days)), rows[i].amount);
    }
}

/* A keeper looks every day, and a reader of its row only now. No budget is far above the best day so far. */
static void test_any_history(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < SEEDS; i++) {
        struct warmup_record kept = {0}, row = {0};
        uint64_t seed = i, best = 0, gap = 1 + draw(&seed, 40), size = 1 + draw(&seed, 280);
        for (uint64_t day = 0; day < 300; day++) {
            struct warmup_record read = row;
            uint64_t amount = amount_on(&kept, &calendar, day);
            if (amount != amount_on(&read, &calendar, day) || amount > PR_MAX((uint64_t)days[0], best * 31 / 10) ||
                read.recent[MAIL_CLASS_NORMAL] != kept.recent[MAIL_CLASS_NORMAL])
                fail_msg("seed %u, day %u", (unsigned)i, (unsigned)day);
            if (draw(&seed, gap) != 0)
                continue;
            kept.lent = PR_MIN(size, amount);
            kept.accepted[MAIL_CLASS_NORMAL] = draw(&seed, kept.lent + 1);
            kept.bad = draw(&seed, 8) == 0;
            best = PR_MAX(best, kept.bad ? 0 : sched_warmup_accepted(&kept));
            row = stored(&kept, false);
        }
    }
}

static void test_reserves(void **state)
{
    static const struct {
        unsigned amount, codes_yesterday, hour, from_bulk, from_normal;
    } rows[] = {{1, 0, 9, 0, 0},       {2, 0, 23, 1, 1},        {50, 0, 22, 20, 5},     {50, 0, 23, 5, 2},
                {1000, 0, 9, 100, 50}, {1000, 150, 0, 300, 50}, {1000, 900, 0, 800, 50}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        const struct quota_calendar cap = {&rows[i].amount, 1, .cap = true};
        struct warmup_record r = {.day = FIRST, .accepted[MAIL_CLASS_NORMAL] = rows[i].codes_yesterday};
        pr_wall now = at(1, rows[i].hour);
        assert_int_equal(amount_on(&r, &cap, 1), rows[i].amount);
        assert_int_equal(sched_warmup_reserve(&r, &cap, MAIL_CLASS_BULK, now), rows[i].from_bulk);
        assert_int_equal(sched_warmup_reserve(&r, &cap, MAIL_CLASS_NORMAL, now), rows[i].from_normal);
        assert_int_equal(sched_warmup_reserve(&r, &cap, MAIL_CLASS_TRANSACTIONAL, now), 0);
    }
}

static void test_transactional_mail_leaves_normal_mail_its_room(void **state)
{
    const unsigned amount = 1000;
    const struct quota_calendar cap = {&amount, 1, .cap = true};
    struct warmup_record r = {.day = FIRST, .accepted[MAIL_CLASS_TRANSACTIONAL] = 150};
    (void)state;
    assert_int_equal(amount_on(&r, &cap, 1), amount);
    assert_int_equal(sched_warmup_reserve(&r, &cap, MAIL_CLASS_NORMAL, at(1, 9)), 300);
    assert_int_equal(sched_warmup_reserve(&r, &cap, MAIL_CLASS_BULK, at(1, 9)), 350);
}

static uint64_t send_what_fits(struct forecast_budget *b, pr_wall now)
{
    struct warmup_record *r = &b->record;
    (void)sched_warmup_advance(r, &b->calendar, now);
    uint64_t n =
        sched_warmup_amount(r, &b->calendar) - sched_warmup_reserve(r, &b->calendar, MAIL_CLASS_BULK, now) - r->lent;
    r->lent += n;
    r->accepted[MAIL_CLASS_BULK] += n;
    return n;
}

static void test_forecast_comes_true(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < SEEDS; i++) {
        uint64_t seed = i, messages = 1 + draw(&seed, 5000), left = messages;
        unsigned cap = 1 + (unsigned)draw(&seed, 500);
        struct forecast_budget pool[] = {
            {.calendar = calendar}, {.calendar = {&cap, 1, .cap = true}}, {.calendar = calendar}};
        pool[2].calendar.first_day += draw(&seed, 5);
        struct forecast f = {pool, 1 + draw(&seed, 3), .class_ = MAIL_CLASS_BULK};
        f.from = at(0, draw(&seed, 48));
        pr_wall end = sched_forecast_end(&f, messages), now = f.from;
        for (; left > 0; now.ms += HOUR_MS)
            for (size_t k = 0; k < f.n; k++) {
                uint64_t n = send_what_fits(&pool[k], now);
                left -= PR_MIN(left, n);
            }
        if (now.ms - HOUR_MS != end.ms)
            fail_msg("seed %u", (unsigned)i);
    }
}

static void test_forecast_figures(void **state)
{
    struct forecast_budget b = {.calendar = calendar};
    const struct forecast f = {&b, 1, MAIL_CLASS_BULK, .from = at(0, 9)};
    (void)state;
    assert_int_equal(sched_forecast_room(&f, at(5, 9)), 45 + 70 + 105 + 165 + 243 + 342);
    assert_int_equal(sched_forecast_room(&f, at(7, 0)), UINT64_MAX);
    b.record = (struct warmup_record){FIRST, FIRST, .lent = 30, .bad = true, .by_volume = true};
    assert_int_equal(sched_forecast_room(&f, at(1, 9)), 15 + 30);
    b.calendar.cap = true;
    assert_int_equal(sched_forecast_end(&f, 1000000).ms, 0);
}

/* Each budget remembers two login codes a day, but none come. */
static void test_forecast_at_best_is_not_beaten(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < SEEDS; i++) {
        uint64_t seed = i, left = 1 + draw(&seed, 2000);
        struct forecast_budget pool[3];
        for (size_t k = 0; k < PR_ARRAY_LEN(pool); k++)
            pool[k] = (struct forecast_budget){calendar, {FIRST, FIRST, .by_volume = true, .recent = {2}}};
        struct forecast f = {pool, 1 + draw(&seed, 3), MAIL_CLASS_BULK, at(0, draw(&seed, 48)), .at_best = true};
        pr_wall end = sched_forecast_end(&f, left), now = f.from;
        for (; left > 0; now.ms += HOUR_MS)
            for (size_t k = 0; k < f.n; k++) {
                uint64_t n = send_what_fits(&pool[k], now);
                left -= PR_MIN(left, n);
            }
        if (now.ms - HOUR_MS != end.ms)
            fail_msg("seed %u", (unsigned)i);
    }
}

/* The second day lets out 55 messages at midnight. */
static void test_the_latest_end_allows_for_other_mail_that_can_still_come(void **state)
{
    struct forecast_budget b = {calendar, {FIRST, FIRST, .lent = 50, .by_volume = true, .accepted = {2, 0, 48}}};
    struct forecast f = {&b, 1, MAIL_CLASS_BULK, .from = at(0, 9)};
    (void)state;
    assert_int_equal(sched_forecast_latest(f, 55, true).ms, at(1, 23).ms);
    f.from = at(0, 23);
    assert_int_equal(sched_forecast_latest(f, 54, true).ms, at(1, 0).ms);
    assert_int_equal(sched_forecast_latest(f, 54, false).ms, at(1, 23).ms);
    assert_int_equal(sched_forecast_earliest(f, 54).ms, at(1, 0).ms);
}

static void test_a_new_budget_may_get_other_mail_on_each_day(void **state)
{
    struct forecast_budget b = {.calendar = calendar};
    const struct forecast f = {&b, 1, MAIL_CLASS_BULK, .from = at(0, 9)};
    (void)state;
    uint64_t room = sched_forecast_room(&f, at(2, 0)), few = room / 50;
    assert_int_equal(sched_forecast_latest(f, room - few - 4, true).ms, at(2, 0).ms);
    assert_int_equal(sched_forecast_latest(f, room - few - 2, true).ms, at(2, 23).ms);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_steps),
        cmocka_unit_test(test_records_of_0_5),
        cmocka_unit_test(test_any_history),
        cmocka_unit_test(test_reserves),
        cmocka_unit_test(test_transactional_mail_leaves_normal_mail_its_room),
        cmocka_unit_test(test_forecast_comes_true),
        cmocka_unit_test(test_forecast_figures),
        cmocka_unit_test(test_the_latest_end_allows_for_other_mail_that_can_still_come),
        cmocka_unit_test(test_a_new_budget_may_get_other_mail_on_each_day),
        cmocka_unit_test(test_forecast_at_best_is_not_beaten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
