/* What a failure is charged to, and which mail pauses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "deliverer/core/results/charge.h"
#include "deliverer/core/results/pause.h"

enum { MINUTE_MS = 60000 };

struct place {
    struct dlv_record record;
    pr_mono now;
    uint64_t serial;
};

/* A new message for a new recipient. */
static struct dlv_traits mail(struct place *p, unsigned sender, unsigned domain)
{
    uint64_t n = 100 + p->serial++;
    return (struct dlv_traits){
        {[TRAIT_RECIPIENT] = n, [TRAIT_MESSAGE] = n, [TRAIT_DOMAIN] = 10 + domain, [TRAIT_SENDER] = 10 + sender}};
}

/* True: the destination is charged. threshold: of a rule that asks for a back-off; 0: there is none. */
static bool judge(struct place *p, struct dlv_traits traits, uint16_t code, unsigned threshold)
{
    const struct dlv_backoff backoff = {
        {.about = MAIL_SILENCE_SITE}, .rule = PR_SLICE_LIT("rule"), .for_ms = MINUTE_MS};
    const struct dlv_backoff_request request = {&backoff, MAIL_STAGE_BODY, threshold, 1};
    if (code == 250) {
        dlv_record_clear(&p->record, ENTRY_FAILED, &traits);
        dlv_clear_by_delivery(&p->record, &traits, p->now, p->now);
        return false;
    }
    if (threshold > 0 && dlv_charge_backoff(&p->record, &traits, &request, p->now) == TRAIT_DESTINATION)
        return true;
    return dlv_charge_failure(&p->record, &traits, p->now) && threshold == 0;
}

static bool fails(struct place *p, struct dlv_traits m) { return judge(p, m, 451, 0); }
static void succeeds(struct place *p, struct dlv_traits m) { (void)judge(p, m, 250, 0); }
static uint64_t pause_ms(struct place *p, struct dlv_traits m) { return dlv_pause_of(&p->record, &m, true, p->now).ms; }

static int setup(void **state)
{
    struct place *p = test_calloc(1, sizeof *p);
    p->now.ms = 1000;
    *state = p;
    return 0;
}

static int teardown(void **state)
{
    dlv_record_fini(&((struct place *)*state)->record);
    test_free(*state);
    return 0;
}

static void test_one_trait_never_charges_the_place(void **state)
{
    struct place *p = *state;
    for (unsigned trait = 0; trait < TRAIT_HOST; trait++) {
        for (unsigned i = 0; i < 100; i++) {
            struct dlv_traits m = mail(p, i, i);
            m.of[trait] = 7;
            assert_false(fails(p, m));
        }
        dlv_record_fini(&p->record);
    }
}

static void test_independent_failures_charge_the_place(void **state)
{
    struct place *p = *state;
    assert_false(fails(p, mail(p, 1, 1)));
    assert_false(fails(p, mail(p, 2, 2)));
    assert_true(fails(p, mail(p, 3, 3)));
}

static void test_culprits_among_successes_do_not_add_up(void **state)
{
    struct place *p = *state;
    for (unsigned i = 0; i < 10; i++) {
        assert_false(fails(p, mail(p, i, i)));
        succeeds(p, mail(p, i, 99));
    }
    for (unsigned i = 0; i < 10; i++)
        assert_false(fails(p, mail(p, 50 + i, i)));
}

static void test_a_host_that_fails_at_random_is_charged(void **state)
{
    struct place *p = *state;
    for (unsigned i = 0; i < 5; i++) {
        assert_int_equal(fails(p, mail(p, 1, 1)), i >= 2);
        succeeds(p, mail(p, 1, 1));
    }
}

static void test_the_cause_of_a_back_off_cannot_renew_it(void **state)
{
    struct place *p = *state;
    for (unsigned i = 0; i < 3; i++)
        (void)fails(p, mail(p, i, i));
    p->now.ms += 5 * MINUTE_MS;
    for (unsigned i = 0; i < 3; i++)
        assert_false(fails(p, mail(p, i, i)));
    assert_true(fails(p, mail(p, 4, 4)));
}

static void test_only_mail_like_that_which_fails_pauses(void **state)
{
    struct place *p = *state;
    for (unsigned i = 0; i < 40; i++)
        (void)fails(p, mail(p, 1, 1 + i % 2));
    assert_int_equal(pause_ms(p, mail(p, 1, 1)), DLV_PAUSE_MIN_MS);
    assert_int_equal(pause_ms(p, mail(p, 1, 3)), 0);
    assert_int_equal(pause_ms(p, mail(p, 2, 1)), 0);
    for (uint64_t ms = DLV_PAUSE_MIN_MS, i = 0; i < 8; i++) {
        p->now.ms += ms;
        assert_int_equal(pause_ms(p, mail(p, 1, 1)), 0);
        assert_int_not_equal(pause_ms(p, mail(p, 1, 1)), 0); /* one probe at a time */
        (void)fails(p, mail(p, 1, 1));
        ms = pause_ms(p, mail(p, 1, 1));
        assert_int_equal(ms, i < 6 ? DLV_PAUSE_MIN_MS << i : DLV_PAUSE_MAX_MS);
    }
    succeeds(p, mail(p, 1, 1));
    assert_int_equal(pause_ms(p, mail(p, 1, 1)), 0);
}

static void test_a_domain_pauses_sooner_while_others_succeed(void **state)
{
    struct place *p = *state;
    for (unsigned i = 0; i < DLV_DOMAIN_PAUSE_AFTER; i++)
        (void)fails(p, mail(p, 1, 1));
    assert_int_equal(pause_ms(p, mail(p, 1, 1)), 0);
    succeeds(p, mail(p, 2, 2));
    assert_int_equal(pause_ms(p, mail(p, 1, 1)), DLV_PAUSE_MIN_MS);
    assert_int_equal(pause_ms(p, mail(p, 2, 2)), 0);
}

static void test_one_mailbox_pauses_alone(void **state)
{
    struct place *p = *state;
    struct dlv_traits m;
    for (unsigned i = 0; i < 20; i++) {
        m = mail(p, 1, 1);
        m.of[TRAIT_RECIPIENT] = 7;
        (void)fails(p, m);
    }
    assert_int_not_equal(pause_ms(p, m), 0);
    assert_int_equal(pause_ms(p, mail(p, 1, 1)), 0);
}

static void test_one_mailing_pauses_alone(void **state)
{
    struct place *p = *state;
    struct dlv_traits m;
    for (unsigned i = 0; i < 20; i++) {
        m = mail(p, 1, 1);
        m.of[TRAIT_CONTENT] = 7;
        (void)fails(p, m);
    }
    assert_int_not_equal(pause_ms(p, m), 0);
    m = mail(p, 1, 1);
    m.of[TRAIT_CONTENT] = 8;
    assert_int_equal(pause_ms(p, m), 0);
}

static void test_other_mail_probes_after_a_back_off(void **state)
{
    struct place *p = *state;
    assert_true(judge(p, mail(p, 1, 1), 451, 1));
    p->now.ms += 2 * MINUTE_MS;
    assert_int_equal(pause_ms(p, mail(p, 1, 1)), DLV_GIVE_WAY_MS);
    assert_int_equal(pause_ms(p, mail(p, 2, 1)), 0);
    p->now.ms += DLV_GIVE_WAY_MS;
    assert_int_equal(pause_ms(p, mail(p, 1, 1)), 0);
}

static void test_other_messages_are_counted_once(void **state)
{
    struct place *p = *state;
    struct dlv_traits a = mail(p, 1, 1);
    assert_false(judge(p, a, 451, 2));
    a.of[TRAIT_RECIPIENT] = 7;
    assert_false(judge(p, a, 451, 2));
    p->now.ms += MINUTE_MS + 1;
    assert_false(judge(p, mail(p, 1, 1), 451, 2));
    assert_true(judge(p, mail(p, 1, 1), 451, 2));
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_one_trait_never_charges_the_place),
        TEST(test_independent_failures_charge_the_place),
        TEST(test_culprits_among_successes_do_not_add_up),
        TEST(test_a_host_that_fails_at_random_is_charged),
        TEST(test_the_cause_of_a_back_off_cannot_renew_it),
        TEST(test_only_mail_like_that_which_fails_pauses),
        TEST(test_a_domain_pauses_sooner_while_others_succeed),
        TEST(test_one_mailbox_pauses_alone),
        TEST(test_one_mailing_pauses_alone),
        TEST(test_other_mail_probes_after_a_back_off),
        TEST(test_other_messages_are_counted_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
