/* Budgets of new sources: days and records. How they are lent: test_quota.c, tests/sim/sim_quotas.c. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <stdio.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "scheduler/core/warmup.h"

static const unsigned days[] = {50, 100, 200};
static pr_wall at(uint64_t day, uint64_t ms) { return (pr_wall){day * warmup_day_ms + ms}; }

static void test_calendar(void **state)
{
    static const struct {
        uint64_t day, step, budget;
        bool bad, turned;
    } rows[] = {
        {99, 0, 0, true, true}, /* before the first day, nothing is repeated */
        {100, 1, 50, false, true},
        {100, 1, 50, false, false},
        {101, 2, 100, true, true},
        {102, 2, 100, true, true},
        {103, 2, 100, false, true},
        {102, 2, 100, false, false}, /* another leader's clock is behind */
        {104, 3, 200, false, true},
        {105, 4, UINT64_MAX, false, true},
        {4000, 3899, UINT64_MAX, false, true}, /* a wrong clock ... */
        {106, 5, UINT64_MAX, false, true},     /* ... that was set right */
    };
    struct warmup_record r = {0};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        bool turned = sched_warmup_turn(&r, 100, at(rows[i].day, 5));
        if (turned != rows[i].turned || sched_warmup_step(&r) != rows[i].step || sched_warmup_budget(&r, days, 3) != rows[i].budget)
            fail_msg("row %zu: %d, day %llu, %llu messages", i, turned, (unsigned long long)sched_warmup_step(&r),
                     (unsigned long long)sched_warmup_budget(&r, days, 3));
        if (rows[i].bad) {
            assert_true(sched_warmup_spoil(&r, PR_SLICE_LIT("421 slow down")));
            assert_false(sched_warmup_spoil(&r, PR_SLICE_LIT("421 again")));
            assert_string_equal(r.why, "421 slow down");
        }
    }
    /* Another calendar begins anew, but what left today stays. */
    r.lent = 40;
    assert_true(sched_warmup_turn(&r, 106, at(106, 9)));
    assert_int_equal(sched_warmup_step(&r), 1);
    assert_int_equal(r.lent, 40);
}

static void test_record(void **state)
{
    struct warmup_record r = {.first_day = 1, .day = 2, .lent = 3, .repeated = 4, .bad = true, .why = "a reason"}, back;
    struct pr_buf b = {0};
    (void)state;
    sched_warmup_encode(&r, &b);
    b.len -= 64;        /* 0.5.0 ends after the reason */
    pr_buf_le32(&b, 3); /* what older versions add: a shard, its last question, and the tickets that it got */
    pr_buf_le64(&b, 1ULL << 40);
    pr_buf_le32(&b, 9);
    assert_int_equal(sched_warmup_decode(pr_buf_slice(&b), &back), 0);
    assert_true(back.first_day == 1 && back.day == 2 && back.lent == 3 && back.repeated == 4 && back.bad);
    assert_string_equal(back.why, "a reason");
    for (size_t n = 0; n < b.len; n++)
        if (n != b.len - 16) /* without that */
            assert_int_equal(sched_warmup_decode(pr_slice(b.ptr, n), &back), PR_EPARSE);
    b.ptr[0] = 9;
    assert_int_equal(sched_warmup_decode(pr_buf_slice(&b), &back), PR_EVERSION);
    pr_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_calendar), cmocka_unit_test(test_record)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
