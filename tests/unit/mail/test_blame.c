/* What a failure is charged to, and which mail pauses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/mail/smtp/blame.h"

enum { MINUTE_MS = 60000 };
static const struct blame_question usual = {0, BLAME_ALL, BLAME_ALL, 3, MINUTE_MS};

struct place {
    struct blame b;
    pr_mono now;
    uint64_t serial;
};

/* A new message for a new recipient. */
static struct blame_mail mail(struct place *p, unsigned sender, unsigned domain)
{
    uint64_t n = 100 + p->serial++;
    return (struct blame_mail){{[BLAME_RECIPIENT] = n,
                                [BLAME_MESSAGE] = n,
                                [BLAME_DOMAIN] = 10 + domain,
                                [BLAME_CAMPAIGN] = BLAME_NONE,
                                [BLAME_SENDER] = 10 + sender,
                                [BLAME_TENANT] = BLAME_NONE}};
}

static enum blame_trait fails(struct place *p, struct blame_mail m)
{
    return pr_blame_failure(&p->b, &m, &usual, p->now);
}
static void succeeds(struct place *p, struct blame_mail m) { pr_blame_success(&p->b, &m, p->now); }
static uint64_t pause_ms(struct place *p, struct blame_mail m) { return pr_blame_pause(&p->b, &m, true, p->now).ms; }
static uint64_t gives_way(struct place *p, struct blame_mail m) { return pr_blame_give_way(&p->b, &m, p->now); }

static int setup(void **state)
{
    struct place *p = test_calloc(1, sizeof *p);
    p->now.ms = 1000;
    *state = p;
    return 0;
}

static int teardown(void **state)
{
    pr_blame_fini(&((struct place *)*state)->b);
    test_free(*state);
    return 0;
}

static void test_one_trait_never_charges_the_place(void **state)
{
    struct place *p = *state;
    for (unsigned trait = 0; trait < BLAME_PLACE; trait++) {
        for (unsigned i = 0; i < 100; i++) {
            struct blame_mail m = mail(p, i, i);
            m.is[trait] = 7;
            assert_int_equal(fails(p, m), i == 0 ? BLAME_RECIPIENT : trait);
        }
        pr_blame_fini(&p->b);
    }
}

static void test_independent_failures_charge_the_place(void **state)
{
    struct place *p = *state;
    assert_int_not_equal(fails(p, mail(p, 1, 1)), BLAME_PLACE);
    assert_int_not_equal(fails(p, mail(p, 2, 2)), BLAME_PLACE);
    assert_int_equal(fails(p, mail(p, 3, 3)), BLAME_PLACE);
}

static void test_culprits_among_successes_do_not_add_up(void **state)
{
    struct place *p = *state;
    for (unsigned i = 0; i < 10; i++) {
        assert_int_not_equal(fails(p, mail(p, i, i)), BLAME_PLACE);
        succeeds(p, mail(p, i, 99));
    }
    for (unsigned i = 0; i < 10; i++)
        assert_int_equal(fails(p, mail(p, 50 + i, i)), BLAME_DOMAIN);
}

static void test_a_host_that_fails_at_random_is_charged(void **state)
{
    struct place *p = *state;
    for (unsigned i = 0; i < 5; i++) {
        assert_int_equal(fails(p, mail(p, 1, 1)) == BLAME_PLACE, i >= 2);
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
        assert_int_not_equal(fails(p, mail(p, i, i)), BLAME_PLACE);
    assert_int_equal(fails(p, mail(p, 4, 4)), BLAME_PLACE);
}

static void test_only_mail_like_that_which_fails_pauses(void **state)
{
    struct place *p = *state;
    for (unsigned i = 0; i < 40; i++)
        (void)fails(p, mail(p, 1, 1 + i % 2));
    assert_int_equal(pause_ms(p, mail(p, 1, 1)), BLAME_PAUSE_MIN_MS);
    assert_int_equal(pause_ms(p, mail(p, 1, 3)), 0);
    assert_int_equal(pause_ms(p, mail(p, 2, 1)), 0);
    for (uint64_t ms = BLAME_PAUSE_MIN_MS, i = 0; i < 8; i++) {
        p->now.ms += ms;
        assert_int_equal(pause_ms(p, mail(p, 1, 1)), 0);
        assert_int_not_equal(pause_ms(p, mail(p, 1, 1)), 0); /* one probe at a time */
        (void)fails(p, mail(p, 1, 1));
        ms = pause_ms(p, mail(p, 1, 1));
        assert_int_equal(ms, i < 6 ? BLAME_PAUSE_MIN_MS << i : BLAME_PAUSE_MAX_MS);
    }
    succeeds(p, mail(p, 1, 1));
    assert_int_equal(pause_ms(p, mail(p, 1, 1)), 0);
}

static void test_one_mailbox_pauses_alone(void **state)
{
    struct place *p = *state;
    struct blame_mail m;
    for (unsigned i = 0; i < 20; i++) {
        m = mail(p, 1, 1);
        m.is[BLAME_RECIPIENT] = 7;
        (void)fails(p, m);
    }
    assert_int_not_equal(pause_ms(p, m), 0);
    assert_int_equal(pause_ms(p, mail(p, 1, 1)), 0);
}

static void test_one_mailing_pauses_alone(void **state)
{
    struct place *p = *state;
    struct blame_mail m;
    for (unsigned i = 0; i < 20; i++) {
        m = mail(p, 1, 1);
        m.is[BLAME_CONTENT] = 7;
        (void)fails(p, m);
    }
    assert_int_not_equal(pause_ms(p, m), 0);
    m = mail(p, 1, 1);
    m.is[BLAME_CONTENT] = 8;
    assert_int_equal(pause_ms(p, m), 0);
}

static void test_other_mail_probes_after_a_back_off(void **state)
{
    struct place *p = *state;
    (void)fails(p, mail(p, 1, 1));
    pr_blame_backs_off(&p->b, pr_mono_add(p->now, MINUTE_MS));
    p->now.ms += 2 * MINUTE_MS;
    assert_int_equal(gives_way(p, mail(p, 1, 1)), BLAME_GIVE_WAY_MS);
    assert_int_equal(gives_way(p, mail(p, 2, 1)), 0);
    p->now.ms += BLAME_GIVE_WAY_MS;
    assert_int_equal(gives_way(p, mail(p, 1, 1)), 0);
}

static void test_other_messages_are_counted_once(void **state)
{
    struct place *p = *state;
    struct blame_mail a = mail(p, 1, 1), b = mail(p, 1, 1);
    (void)fails(p, a);
    a.is[BLAME_RECIPIENT]++;
    (void)fails(p, a);
    assert_int_equal(pr_blame_others(&p->b, &a, 0, MINUTE_MS, p->now), 0);
    assert_int_equal(pr_blame_others(&p->b, &b, 0, MINUTE_MS, p->now), 1);
    assert_int_equal(pr_blame_others(&p->b, &b, 1, MINUTE_MS, p->now), 0);
    assert_int_equal(pr_blame_others(&p->b, &b, 0, MINUTE_MS, pr_mono_add(p->now, MINUTE_MS)), 0);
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
        TEST(test_one_mailbox_pauses_alone),
        TEST(test_one_mailing_pauses_alone),
        TEST(test_other_mail_probes_after_a_back_off),
        TEST(test_other_messages_are_counted_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
