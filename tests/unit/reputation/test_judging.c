/* What is a problem, and whom the guard stops. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "scheduler/reputation/core/health.h"
#include "scheduler/reputation/core/verdict.h"

static const struct pr_conf_health health = {
    .deferrals = 2000, .min_deferrals = 100, .complaints = 8, .min_delivered = 1000};
static const struct pr_conf_guard rules = {
    .exempt_transactional = true, .min_recipients = 500, .min_complaints = 3, .slow = {500, 10}, .suspend = {1000, 30}};

static void test_blocks(void **state)
{
    static const struct {
        enum mail_silence about;
        unsigned minutes;
        const char *name, *reply, *source;
    } cases[] = {
        {MAIL_SILENCE_SOURCE, 10, "out1", "550 5.7.1 Go away", "out1"},
        {MAIL_SILENCE_SOURCE, 10, "out1", "421 4.7.28 Too fast, rate limited", NULL},
        {MAIL_SILENCE_SOURCE, 60, "out1", "421 4.7.0 Deferred", NULL},
        {MAIL_SILENCE_SOURCE, 60, "out1",
         "421 4.7.0 Suspicious due to the very low reputation of the sending IP address", "out1"},
        {MAIL_SILENCE_SOURCE, 120, "out1", "421 4.7.0 Deferred", "out1"},
        {MAIL_SILENCE_SOURCE, 10, "out1", "450 4.7.1 Client host blocked using a blocklist", "out1"},
        {MAIL_SILENCE_SOURCE, 120, "out1", "network is unreachable", NULL},
        {MAIL_SILENCE_DOMAIN, 10, "firm.example/out2", "550 5.7.1 Go away", "out2"},
        {MAIL_SILENCE_DOMAIN, 10, "firm.example", "554 5.7.1 Client host blocked using a blocklist", ""},
        {MAIL_SILENCE_DOMAIN, 120, "firm.example", "452 4.3.1 Disk full", NULL},
        {MAIL_SILENCE_TENANT, 120, "shop", "550 5.7.1 Go away", NULL},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct pr_slice source;
        struct health_backoff b = {cases[i].about, MAIL_HEED_WAIT, pr_slice_str(cases[i].name),
                                   pr_slice_str(cases[i].reply), cases[i].minutes * 60000ULL};
        bool is = sched_health_is_block(&b, &source);
        if (is != (cases[i].source != NULL) || (is && !pr_slice_eq_str(source, cases[i].source)))
            fail_msg("case %zu", i);
        b.how = MAIL_HEED_SLOW;
        assert_false(sched_health_is_block(&b, &source));
    }
}

static bool defers(uint64_t all, uint64_t deferred, uint64_t usual_all, uint64_t usual_deferred)
{
    return sched_health_is_deferring(&health, (struct health_attempts){all, deferred, 900},
                                     (struct health_attempts){usual_all * 100, usual_deferred * 100, 90000});
}

static void test_rates(void **state)
{
    (void)state;
    assert_true(defers(1000, 200, 1000, 20));
    assert_false(defers(1000, 199, 1000, 20));
    assert_false(defers(99, 99, 1000, 1));
    assert_false(defers(10000, 3000, 1000, 250));
    assert_true(defers(1000, 950, 1000, 400));
    assert_false(defers(200, 200, 10000, 200)); /* at night */
    assert_false(defers(1000, 400, 0, 0));
    assert_true(defers(1000, 500, 0, 0));
    assert_true(sched_health_is_holding_back(&health, 100, 400));
    assert_false(sched_health_is_holding_back(&health, 100, 401));
    assert_false(sched_health_is_holding_back(&health, 99, 0));
    assert_false(sched_health_is_holding_back(&(struct pr_conf_health){0}, 100, 0));
    assert_int_equal(sched_health_complaint_share(&health, 3, 1000), COMPLAINTS_LIMIT);
    assert_int_equal(sched_health_complaint_share(&health, 2, 1000), 0);
    assert_int_equal(sched_health_complaint_share(&health, 30, 999), 0);
}

static struct guard_subject sent(uint64_t finished, uint64_t bounced, uint64_t complained)
{
    const struct guard_counts c = {{finished - bounced, finished, bounced, complained}};
    return (struct guard_subject){.name = PR_SLICE_LIT("shop"), .counts = c, .fresh = c};
}

static enum guard_action judged(struct guard_case c)
{
    sched_guard_judge(&rules, &c);
    assert_true(c.tenant.verdict.action == GUARD_NONE || sched_guard_suspects(&rules, c.tenant.name, &c.tenant.counts));
    return c.tenant.verdict.action;
}

static enum guard_action alone(struct guard_subject tenant) { return judged((struct guard_case){.tenant = tenant}); }

static void test_thresholds(void **state)
{
    (void)state;
    assert_int_equal(alone(sent(499, 499, 0)), GUARD_NONE);
    assert_int_equal(alone(sent(500, 24, 2)), GUARD_NONE);
    assert_int_equal(alone(sent(500, 25, 0)), GUARD_SLOW);
    assert_int_equal(alone(sent(500, 50, 0)), GUARD_SUSPEND);
    assert_int_equal(alone(sent(3001, 0, 3)), GUARD_NONE);
    assert_int_equal(alone(sent(3000, 0, 3)), GUARD_SLOW);
    assert_int_equal(alone(sent(1000, 50, 3)), GUARD_SUSPEND);
    struct guard_subject s = sent(500, 25, 0);
    s.in_force = GUARD_SLOW;
    assert_int_equal(alone(s), GUARD_NONE);
    s.counts.of[GUARD_BOUNCED] += 25;
    assert_int_equal(alone(s), GUARD_SUSPEND);
    assert_false(sched_guard_suspects(&(struct pr_conf_guard){.min_recipients = 1}, s.name, &s.counts));
    s.name = PR_SLICE_LIT("default");
    assert_int_equal(alone(s), GUARD_NONE);
}

static void test_our_bounce_messages_do_not_count(void **state)
{
    (void)state;
    assert_int_equal(judged((struct guard_case){.tenant = sent(550, 50, 0), .null_sender = sent(50, 0, 0).counts}),
                     GUARD_SUSPEND);
    assert_int_equal(judged((struct guard_case){.tenant = sent(520, 40, 0), .null_sender = sent(20, 20, 0).counts}),
                     GUARD_NONE);
    assert_int_equal(judged((struct guard_case){.tenant = sent(500, 50, 0), .null_sender = sent(500, 50, 0).counts}),
                     GUARD_SUSPEND);
}

static void test_campaigns(void **state)
{
    struct guard_subject a = sent(500, 400, 0), b = a, c = a, *all[] = {&a, &b, &c};
    struct guard_case one = {.tenant = sent(2000, 400, 0), .campaigns = all, .n_campaigns = 1};
    (void)state;
    assert_int_equal(judged((struct guard_case){.tenant = sent(1500, 1200, 0), .campaigns = all, .n_campaigns = 3}),
                     GUARD_SUSPEND);
    assert_int_equal(a.verdict.action, GUARD_NONE);
    assert_int_equal(judged(one), GUARD_NONE);
    assert_int_equal(a.verdict.action, GUARD_SUSPEND);
    one.transactional = a.counts;
    assert_int_equal(judged(one), GUARD_NONE);
    assert_int_equal(a.verdict.action, GUARD_NONE);
    a.resumed = true;
    a.fresh = one.transactional = (struct guard_counts){0};
    assert_int_equal(judged(one), GUARD_NONE);
    assert_int_equal(a.verdict.action, GUARD_NONE);
}

static void test_transactional_mail_is_stopped_only_for_its_own_rates(void **state)
{
    struct pr_conf_guard g = rules;
    struct guard_case c = {.tenant = sent(1000, 0, 3), .transactional = sent(500, 0, 0).counts};
    (void)state;
    g.exempt_transactional = false;
    sched_guard_judge(&g, &c);
    assert_true(c.tenant.verdict.action == GUARD_SUSPEND && c.tenant.verdict.spares_transactional);
    c.tenant.in_force = GUARD_SUSPEND;
    c.tenant.spares_transactional = true;
    c.transactional = sent(500, 0, 3).counts;
    sched_guard_judge(&g, &c);
    assert_true(c.tenant.verdict.action == GUARD_SUSPEND && !c.tenant.verdict.spares_transactional);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_blocks),     cmocka_unit_test(test_rates),
        cmocka_unit_test(test_thresholds), cmocka_unit_test(test_our_bounce_messages_do_not_count),
        cmocka_unit_test(test_campaigns),  cmocka_unit_test(test_transactional_mail_is_stopped_only_for_its_own_rates)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
