/* When a message is due, expires and is checked, and what each check decides. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "scheduler/core/message_times.h"

enum { NOW = 1000000, WARNING = 500, HOUR = 3600000, FAR = NOW + 2 * HOUR };

static void test_times_keep_their_distance_from_the_arrival(void **unused)
{
    struct mail_envelope e = {.arrival = {50}, .timing = {.release = {60}, .by_mode = MAIL_BY_RETURN, .by = {90}}};
    (void)unused;
    struct sched_times t = sched_times_of(&e, NOW);
    struct sched_plan p = sched_times_plan(&t, NOW, HOUR, WARNING);
    assert_true(p.due_ms == NOW + 10 && p.expiry_ms == NOW + 40 && p.check_ms == NOW + 40);
    e.timing = (struct mail_timing){.release = {60}, .by_mode = MAIL_BY_NOTIFY, .by = {40}}; /* late on arrival */
    t = sched_times_of(&e, NOW);
    p = sched_times_plan(&t, NOW, HOUR, WARNING);
    assert_true(t.notify_ms == 0 && p.expiry_ms == NOW + 10 + HOUR && p.check_ms == NOW + 10 + WARNING);
    assert_int_equal(sched_times_plan(&t, NOW, HOUR, 0).check_ms, p.expiry_ms);
}

static void test_own_lifetime_only_shortens(void **unused)
{
    const struct mail_envelope e = {.arrival = {50}, .timing = {.release = {60}}, .lifetime_s = 3};
    const struct sched_times t = sched_times_of(&e, NOW);
    (void)unused;
    assert_int_equal(sched_times_plan(&t, NOW, HOUR, 0).expiry_ms, NOW + 10 + 3000);
    assert_int_equal(sched_times_plan(&t, NOW, 2000, 0).expiry_ms, NOW + 10 + 2000);
}

static void test_checks(void **unused)
{
    static const struct {
        struct sched_checked m;
        uint64_t spared_ms;
        struct sched_check expected;
    } cases[] = {
        {{.expiry_ms = FAR, .pending = true}, 0, {SCHED_CHECK_WARN, FAR}},
        {{.expiry_ms = FAR, .pending = true, .warned = true}, 0, {SCHED_CHECK_LATER, FAR}},
        {{.expiry_ms = FAR, .pending = true, .warning_open = true}, 0, {SCHED_CHECK_SKIP, 0}},
        {{.expiry_ms = FAR}, 0, {SCHED_CHECK_FAIL, 0}},
        {{.expiry_ms = NOW, .pending = true}, 0, {SCHED_CHECK_EXPIRE, 0}},
        {{.expiry_ms = NOW, .pending = true}, 7, {SCHED_CHECK_LATER, NOW + 7}},
        {{.expiry_ms = NOW, .pending = true, .held = true}, 0, {SCHED_CHECK_LATER, NOW + HOUR}},
        {{.expiry_ms = NOW + 7, .pending = true, .held = true}, 0, {SCHED_CHECK_LATER, NOW + 7}},
        {{{.release_ms = NOW + 7}, FAR, .pending = true}, 0, {SCHED_CHECK_LATER, NOW + 7 + WARNING}},
        {{{.notify_ms = NOW + 7}, FAR, .pending = true}, 0, {SCHED_CHECK_WARN, NOW + 7}},
        {{{.notify_ms = NOW}, FAR, NOW, .pending = true, .warned = true}, 0, {SCHED_CHECK_WARN, FAR}},
        {{{.notify_ms = NOW - 1}, FAR, NOW, .pending = true, .warned = true}, 0, {SCHED_CHECK_LATER, FAR}},
        /* A destination's lifetime brings checks at other times, which must not warn early. */
        {{.expiry_ms = FAR, .received_ms = NOW - 1, .pending = true}, 0, {SCHED_CHECK_LATER, NOW - 1 + WARNING}},
        {{.expiry_ms = FAR, .received_ms = NOW - 1, .part_ms = NOW + 7, .pending = true},
         0,
         {SCHED_CHECK_LATER, NOW + 7}},
        {{.expiry_ms = FAR, .part_ms = NOW + 7, .pending = true}, 0, {SCHED_CHECK_WARN, NOW + 7}},
        {{.expiry_ms = FAR, .part_ms = NOW, .pending = true}, 0, {SCHED_CHECK_EXPIRE, NOW + 1}},
        {{.expiry_ms = FAR, .part_ms = NOW, .pending = true}, 7, {SCHED_CHECK_LATER, NOW + 7}},
        {{.expiry_ms = FAR, .part_ms = NOW, .pending = true, .held = true}, 0, {SCHED_CHECK_LATER, NOW + HOUR}},
    };
    (void)unused;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct sched_check c = sched_times_check(&cases[i].m, NOW, WARNING, cases[i].spared_ms);
        if (c.action != cases[i].expected.action || c.next_ms != cases[i].expected.next_ms)
            fail_msg("case %zu: action %d, next check at %u", i, (int)c.action, (unsigned)c.next_ms);
    }
}

static bool warns(struct mail_imported imported)
{
    const struct mail_envelope e = {.arrival = {1000}, .imported = imported};
    const struct sched_checked m = {
        .times = sched_times_of(&e, 1000), .received_ms = 1000, .expiry_ms = 9000, .pending = true};
    return sched_times_check(&m, 5000, 2000, 0).action == SCHED_CHECK_WARN;
}

static void test_imported_mail(void **state)
{
    (void)state;
    const struct pr_slice key = PR_SLICE_LIT("0123456789abcdef");
    assert_true(warns((struct mail_imported){.at = {4000}, .key = key}));
    assert_false(warns((struct mail_imported){.at = {2000}, .key = key, .warned = true}));
    assert_true(warns((struct mail_imported){.at = {2000}}));
    assert_false(warns((struct mail_imported){.at = {4000}}));
    const struct mail_imported m = {.at = {100}, .retry = {600}};
    const struct sched_plan plan = {.due_ms = 1000, .expiry_ms = 9000, .check_ms = 3000};
    assert_int_equal(sched_times_resume(plan, &m, 5000).due_ms, 5500);
    assert_int_equal(sched_times_resume(plan, &m, 20000).due_ms, 20000);
    assert_true(sched_times_resume(plan, &m, 20000).check_ms > 20000);
}

#define DAY ((uint64_t)SCHED_DAY_MS)

/* Runs the checks of a message that waits for us between these two ages. Returns its age when it expires. */
static uint64_t age_at_expiry(struct sched_times t, uint64_t lifetime_ms, uint64_t from_ms, uint64_t to_ms, bool hold)
{
    const uint64_t received = 100 * DAY;
    const struct sched_plan plan = sched_times_plan(&t, received, lifetime_ms, HOUR);
    struct sched_checked m = {t, plan.expiry_ms, plan.check_ms, received, .pending = true, .warned = true};
    for (;;) {
        uint64_t now = m.check_ms;
        bool waits = now >= received + from_ms && now < received + to_ms;
        m.held = waits && hold;
        m.last_expiry_ms = sched_times_last_expiry(&t, received, m.expiry_ms);
        m.expiry_ms = sched_times_postpone(&m, waits ? received + from_ms : UINT64_MAX, now);
        const struct sched_check c = sched_times_check(&m, now, HOUR, 0);
        if (c.action == SCHED_CHECK_EXPIRE)
            return now - received;
        m.check_ms = c.next_ms;
    }
}

static void test_the_default_lifetime_pauses(void **unused)
{
    const struct sched_times none = {0};
    (void)unused;
    assert_int_equal(age_at_expiry(none, 5 * DAY, 0, 0, false), 5 * DAY);
    assert_in_range(age_at_expiry(none, 5 * DAY, 0, 12 * DAY, false), 16 * DAY, 17 * DAY);
    assert_in_range(age_at_expiry(none, 5 * DAY, DAY, 4 * DAY, false), 7 * DAY, 8 * DAY);
    assert_in_range(age_at_expiry(none, 5 * DAY, 0, 12 * DAY, true), 17 * DAY - HOUR, 17 * DAY);
    assert_int_equal(age_at_expiry(none, 5 * DAY, 0, 99 * DAY, false), 30 * DAY);
    assert_int_equal(age_at_expiry(none, 40 * DAY, 0, 99 * DAY, false), 40 * DAY);
    assert_int_equal(age_at_expiry((struct sched_times){.release_ms = 110 * DAY}, 5 * DAY, 0, 99 * DAY, false),
                     40 * DAY);
}

static void test_explicit_lifetimes_run_on(void **unused)
{
    (void)unused;
    assert_int_equal(age_at_expiry((struct sched_times){0}, 3 * DAY, 0, 99 * DAY, false), 3 * DAY);
    assert_int_equal(age_at_expiry((struct sched_times){.lifetime_ms = 5 * DAY}, 5 * DAY, 0, 99 * DAY, false), 5 * DAY);
    assert_int_equal(age_at_expiry((struct sched_times){.return_ms = 109 * DAY}, 5 * DAY, 0, 99 * DAY, false), 5 * DAY);
    assert_true(sched_times_is_default(5 * DAY, 5 * DAY));
    assert_false(sched_times_is_default(7 * DAY, 5 * DAY) || sched_times_is_default(3 * DAY, 3 * DAY));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_times_keep_their_distance_from_the_arrival),
        cmocka_unit_test(test_own_lifetime_only_shortens),
        cmocka_unit_test(test_checks),
        cmocka_unit_test(test_imported_mail),
        cmocka_unit_test(test_the_default_lifetime_pauses),
        cmocka_unit_test(test_explicit_lifetimes_run_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
