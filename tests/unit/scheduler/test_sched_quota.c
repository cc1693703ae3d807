/* A shard that borrows tickets: a tenant has two connections, and the test plays the keeper. */
#include "scheduler/core/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "sched_shell.h"
#include "scheduler/core/watchdog.h"
#include "tests/support/support.h"

struct borrower {
    struct shell shell; /* first, because the shell's actions get the same pointer */
    struct sched_actions actions;
    uint64_t session, grants;
    struct quota_ask_item told; /* last */
    uint32_t busy_at_site;      /* as last told */
};

static bool on_quota(void *data, struct pr_slice tenant, struct pr_slice destination, struct sched_quota *ret)
{
    (void)data, (void)tenant;
    ret->connections = 2;
    return destination.len > 0;
}

static void on_ask(void *data, const struct quota_ask *ask)
{
    struct borrower *b = data;
    if (ask->seq == 1) {
        b->session = ask->session;
        b->grants = 0;
    }
    if (ask->n > 0)
        b->told = ask->items[0];
    for (size_t i = 0; i < ask->n; i++)
        if (pr_slice_iends(ask->items[i].name, PR_SLICE_LIT("mx:site")))
            b->busy_at_site = ask->items[i].busy;
}

static void grant(struct borrower *b, uint64_t total, uint64_t age_ms)
{
    struct shell *sh = &b->shell;
    const struct quota_grant_item item = {.serial = b->told.serial, .total = total, .use_ms = QUOTA_USE_MS};
    const struct quota_grant g = {.epoch = 1,
                                  .session = b->session,
                                  .seq = ++b->grants,
                                  .items = &item,
                                  .n = 1,
                                  .asked = {sh->now.mono.ms - age_ms}};
    sched_quota_grant(sh->sched, sh->now, &g);
    sched_quotas_ask(sh->sched, sh->now);
}

static void pass(struct borrower *b, uint64_t ms)
{
    shell_pass(&b->shell, ms);
    sched_quotas_ask(b->shell.sched, b->shell.now);
    sched_check_invariants(b->shell.sched);
}

/* Five messages wait, and have credit. */
static int setup(void **state)
{
    struct borrower *b = pr_realloc(shell_new(NULL), sizeof *b);
    struct shell *sh = &b->shell;
    b->actions = *sh->sched->act;
    b->actions.quota = on_quota;
    b->actions.quota_ask = on_ask;
    sh->sched->act = &b->actions;
    sh->sched->data = b;
    shell_pass(sh, 10 * QUOTA_USE_MS);
    sched_quota_keeper_known(sh->sched, sh->now, 0, 1);
    shell_lane(sh, 1, 100);
    shell_flow(sh, 1, MAIL_CLASS_NORMAL, "shop", "a.example");
    for (uint64_t i = 1; i <= 5; i++)
        shell_file(sh, 1, i, sh->now.wall.ms, 1000);
    shell_credit(sh, 1, "a.example", 100);
    pass(b, 0);
    *state = b;
    return 0;
}

static int teardown(void **state)
{
    shell_free(*state);
    return 0;
}

static struct sched_dest_info info_of(const struct borrower *b)
{
    struct sched_dest_info info;
    assert_int_equal(sched_dest_get(b->shell.sched, PR_SLICE_LIT("a.example"), PR_SLICE_LIT("p"), &info), 0);
    return info;
}

static void test_a_grant_that_was_long_on_its_way_is_returned(void **state)
{
    struct borrower *b = *state;
    grant(b, 2, QUOTA_USE_MS);
    assert_int_equal(b->shell.n_issues, 0);
    assert_int_equal(b->told.back, 2);
    grant(b, 4, QUOTA_USE_MS - 1);
    assert_int_equal(b->shell.n_issues, 2);
}

static void test_a_keeper_that_does_not_answer(void **state)
{
    struct borrower *b = *state;
    assert_int_equal(b->told.want, 5);
    assert_int_equal(info_of(b).unanswered, 0);
    pass(b, QUOTA_USE_MS);
    assert_int_equal(b->told.want, 0);
    assert_int_equal(info_of(b).unanswered, 5);
    assert_int_equal(sched_quotas_unanswered_ms(b->shell.sched, 0), QUOTA_USE_MS);
    grant(b, 0, 0);
    assert_int_equal(b->told.want, 5);
    assert_int_equal(info_of(b).unanswered, 0);
    assert_int_equal(info_of(b).limited, 5);
}

static bool no_reason(void *data, const struct sched_dest_ref *dest)
{
    (void)data, (void)dest;
    return false;
}

static void test_mail_that_waits_for_a_limit_is_not_stuck(void **state)
{
    struct borrower *b = *state;
    struct sched_stuck stuck;
    for (uint64_t ms = 0; ms < 2 * SCHED_STUCK_MS; ms += 1000) {
        pass(b, 1000);
        grant(b, 0, 0);
        sched_watch(b->shell.sched, b->shell.now, no_reason, NULL, &stuck);
        assert_int_equal(stuck.paths, 0);
    }
}

static void test_a_slowed_campaign_waits_alone(void **state)
{
    struct borrower *b = *state;
    struct shell *sh = &b->shell;
    const struct pr_slice name = PR_SLICE_LIT("shop\x1espring");
    b->actions.quota = NULL;
    sched_quotas_configure(sh->sched, sh->now);
    shell_flow(sh, 2, MAIL_CLASS_NORMAL, name.ptr, "a.example");
    shell_flow(sh, 3, MAIL_CLASS_TRANSACTIONAL, name.ptr, "a.example");
    pass(b, 0);
    sched_restrain_tenant(sh->sched, sh->now, name, PR_MONO_NEVER, (struct sched_leeway){true, 1, 1000});
    for (uint32_t i = 0; i < 9; i++)
        shell_file(sh, 1 + i / 3, 10 + i, sh->now.wall.ms, 1000);
    pass(b, 0);
    assert_int_equal(sh->n_issues, 5 + 6);
    assert_int_equal(info_of(b).stopped, 3);
    grant(b, 1, 0);
    assert_int_equal(sh->n_issues, 5 + 7);
    sched_resume_tenant(sh->sched, sh->now, name);
    assert_int_equal(sh->n_issues, 5 + 9);
}

static void test_restraints_in_any_order(void **state)
{
    static const char *const names[] = {"shop", "shop\x1espring", "shop\x1esummer", "\x1espring"};
    enum { STEPS = 1000, EACH = 20 };
    struct borrower *b = *state;
    struct shell *sh = &b->shell;
    b->actions.quota = NULL;
    sched_quotas_configure(sh->sched, sh->now);
    for (uint32_t f = 2; f < 7; f++)
        shell_flow(sh, f, f < 4 ? MAIL_CLASS_NORMAL : MAIL_CLASS_TRANSACTIONAL, names[(f - 1) % 3], "a.example");
    for (uint32_t i = 0; i < STEPS; i++) {
        uint64_t dice = pr_hash(PR_SLICE_LIT("dice"), i);
        struct pr_slice name = pr_slice_str(names[dice % 4]);
        if (dice & 4)
            sched_resume_tenant(sh->sched, sh->now, name);
        else
            sched_restrain_tenant(sh->sched, sh->now, name, PR_MONO_NEVER,
                                  (struct sched_leeway){dice & 8, dice >> 4 & 3, 1000});
        if (i % EACH == 0)
            shell_file(sh, 1 + i * 6 / STEPS, 10 + i, sh->now.wall.ms, 1000);
        pass(b, 0);
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++)
        sched_resume_tenant(sh->sched, sh->now, pr_slice_str(names[i]));
    assert_int_equal(sh->n_issues, 5 + STEPS / EACH);
}

/* The next leader finds two leases for a.example, whose site it does not know yet. */
static void take_over(struct borrower *b)
{
    struct shell *sh = &b->shell;
    sched_stop(sh->sched);
    sched_start(sh->sched, sh->now, 9);
    shell_flow(sh, 1, MAIL_CLASS_NORMAL, "shop", "a.example");
    for (uint64_t i = 1; i <= 2; i++) {
        const struct sched_lease lease = {
            .row = {.flow = 1, .key = {.msg_id = i}}, .attempt_id = i, .holder = 1, .site_unknown = true};
        sched_lease_found(sh->sched, sh->now, &lease);
    }
    sched_leases_done(sh->sched, sh->now);
    sched_quota_keeper_known(sh->sched, sh->now, 0, 1);
    b->session = 0;
}

static void learn_site(struct borrower *b)
{
    struct shell *sh = &b->shell;
    sched_flow_moved(sh->sched, sh->now, 1, PR_SLICE_LIT("mx:site"), PR_SLICE_LIT("p"));
    sched_flow_site_known(sh->sched, sh->now, 1);
    pass(b, 0);
}

static void test_the_first_listing_has_the_leases_at_their_site(void **state)
{
    struct borrower *b = *state;
    take_over(b);
    pass(b, 500);
    assert_int_equal(b->session, 0);
    learn_site(b);
    assert_int_not_equal(b->session, 0);
    assert_int_equal(b->busy_at_site, 2);
}

static void test_a_late_site_holds_up_no_other_quota(void **state)
{
    struct borrower *b = *state;
    take_over(b);
    assert_int_equal(sched_quotas_deadline(b->shell.sched).ms, b->shell.now.mono.ms + 1000);
    pass(b, 1000);
    assert_int_not_equal(b->session, 0);
    learn_site(b);
    assert_int_equal(b->busy_at_site, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_grant_that_was_long_on_its_way_is_returned, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_keeper_that_does_not_answer, setup, teardown),
        cmocka_unit_test_setup_teardown(test_mail_that_waits_for_a_limit_is_not_stuck, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_slowed_campaign_waits_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(test_restraints_in_any_order, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_first_listing_has_the_leases_at_their_site, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_late_site_holds_up_no_other_quota, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
