/* Campaigns: flows of their own, which can be stopped, in the turns of their tenant. */
#include "scheduler/core/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "sched_shell.h"
#include "scheduler/core/share.h"
#include "tests/support/support.h"

enum { MANY = 100000 };

static size_t issued_of(const struct shell *sh, uint32_t flow)
{
    size_t n = 0;
    for (size_t i = 0; i < sh->n_issues; i++)
        n += sh->issues[i].row.flow == flow;
    return n;
}

static void file_many(struct shell *sh, uint32_t flow, size_t n)
{
    for (size_t i = 0; i < n; i++)
        shell_file(sh, flow, (uint64_t)flow << 32 | i, sh->now.wall.ms, 1000);
}

/* Ten campaigns of one tenant get no more than another tenant. */
static void test_turns(void **state)
{
    struct shell *sh = shell_new(NULL);
    (void)state;
    shell_lane(sh, 1, 100000);
    for (uint32_t f = 1; f <= 10; f++) {
        char name[32];
        (void)snprintf(name, sizeof name, "loud\x1esale %u", f);
        shell_flow(sh, f, MAIL_CLASS_TRANSACTIONAL, name, "a");
    }
    shell_flow(sh, 11, MAIL_CLASS_TRANSACTIONAL, "quiet", "a");
    for (uint32_t f = 1; f <= 11; f++)
        file_many(sh, f, 300);
    shell_credit(sh, 1, "a", 400);
    assert_int_equal(sh->n_issues, 400);
    assert_in_range(issued_of(sh, 11), 190, 210);
    sched_check_invariants(sh->sched);
    shell_free(sh);
}

static void test_stops(void **state)
{
    static const char *const flows[] = {"a", "a\x1espring", "a\x1esummer", "b\x1espring", "default\x1flogin\x1espring"};
    static const struct {
        const char *stop;
        size_t waits[5];
    } cases[] = {
        {"a", {1, 1, 1, 0, 0}},      {"a\x1espring", {0, 1, 0, 0, 0}},       {"\x1espring", {0, 1, 0, 1, 1}},
        {"spring", {0, 0, 0, 0, 0}}, {"default\x1espring", {0, 0, 0, 0, 1}}, {"default", {0, 0, 0, 0, 1}},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct shell *sh = shell_new(NULL);
        shell_lane(sh, 1, 100000);
        for (uint32_t f = 0; f < 5; f++)
            shell_flow(sh, f + 1, MAIL_CLASS_NORMAL, flows[f], "d");
        shell_credit(sh, 1, "d", 10000);
        sched_suspend_tenant(sh->sched, sh->now, pr_slice_str(cases[i].stop), PR_MONO_NEVER);
        for (uint32_t f = 1; f <= 5; f++)
            shell_file(sh, f, f, sh->now.wall.ms, 1000);
        for (uint32_t f = 1; f <= 5; f++)
            assert_int_equal(issued_of(sh, f), !cases[i].waits[f - 1]);
        sched_check_invariants(sh->sched);
        sched_resume_tenant(sh->sched, sh->now, pr_slice_str(cases[i].stop));
        for (uint32_t f = 1; f <= 5; f++)
            assert_int_equal(issued_of(sh, f), 1);
        shell_free(sh);
    }
}

/* Mail that has waited for the hours is not late when they begin. */
static void test_hours(void **state)
{
    const struct pr_slice closed[] = {PR_SLICE_LIT("a\x1espring"), PR_SLICE_LIT("a\x1esummer")};
    struct shell *sh = shell_new(NULL);
    (void)state;
    shell_lane(sh, 1, 100000);
    shell_flow(sh, 1, MAIL_CLASS_BULK, "a\x1flogin\x1espring", "d");
    shell_flow(sh, 2, MAIL_CLASS_BULK, "a\x1esummer", "d");
    shell_flow(sh, 3, MAIL_CLASS_BULK, "b\x1espring", "d");
    assert_true(sched_close_campaigns(sh->sched, sh->now, closed, 2));
    assert_false(sched_close_campaigns(sh->sched, sh->now, closed, 2));
    shell_credit(sh, 1, "d", 20);
    for (uint32_t f = 1; f <= 3; f++)
        file_many(sh, f, f == 3 ? 5 : 100);
    assert_int_equal(sh->n_issues, 5);
    sh->now.wall.ms += 60000;
    sh->now.mono.ms += 60000;
    assert_true(sched_close_campaigns(sh->sched, sh->now, closed + 1, 1));
    assert_true(issued_of(sh, 1) > 0 && issued_of(sh, 2) == 0);
    assert_int_equal(sched_row_sendable_ms(sh->sched, &sh->issues[5].row), sh->now.wall.ms);
    assert_int_equal(sched_campaigns_due(sched_flow_find(sh->sched, 1)->queue), sh->now.wall.ms);
    sched_check_invariants(sh->sched);
    shell_free(sh);
}

/* The end of one suspension leaves the other. */
static void test_two_stops(void **state)
{
    struct shell *sh = shell_new(NULL);
    (void)state;
    shell_lane(sh, 1, 100000);
    shell_flow(sh, 1, MAIL_CLASS_NORMAL, "a\x1espring", "d");
    shell_flow(sh, 2, MAIL_CLASS_NORMAL, "a\x1esummer", "d");
    shell_credit(sh, 1, "d", 10000);
    sched_suspend_tenant(sh->sched, sh->now, PR_SLICE_LIT("\x1espring"), PR_MONO_NEVER);
    sched_suspend_tenant(sh->sched, sh->now, PR_SLICE_LIT("a"), PR_MONO_NEVER);
    sched_resume_tenant(sh->sched, sh->now, PR_SLICE_LIT("a"));
    for (uint32_t f = 1; f <= 2; f++)
        shell_file(sh, f, f, sh->now.wall.ms, 1000);
    assert_int_equal(issued_of(sh, 1), 0);
    assert_int_equal(issued_of(sh, 2), 1);
    shell_free(sh);
}

static void test_a_slowed_campaign_is_told_from_its_flow(void **state)
{
    const struct pr_slice spring = PR_SLICE_LIT("a\x1espring");
    const struct sched_leeway slowly = {.transactional = true, .rate_count = 1, .rate_per_ms = 1000};
    struct shell *sh = shell_new(NULL);
    (void)state;
    shell_flow(sh, 1, MAIL_CLASS_BULK, "a\x1emixed", "d");
    shell_flow(sh, 2, MAIL_CLASS_TRANSACTIONAL, "a\x1emixed", "d");
    sched_restrain_tenant(sh->sched, sh->now, spring, PR_MONO_NEVER, slowly);
    assert_true(sched_campaign_is_restrained(sh->sched, spring, 1));
    assert_false(sched_campaign_is_restrained(sh->sched, spring, 2));
    sched_restrain_tenant(sh->sched, sh->now, PR_SLICE_LIT("a"), PR_MONO_NEVER, slowly);
    assert_false(sched_campaign_is_restrained(sh->sched, PR_SLICE_LIT("a\x1esummer"), 1));
    shell_free(sh);
}

/* A name for each message: they are forgotten with their flows. */
static void test_many(void **state)
{
    struct shell *sh = shell_new(NULL);
    char name[64];
    (void)state;
    for (uint32_t f = 1; f <= MANY; f++) {
        (void)snprintf(name, sizeof name, "shop\x1emailing %u", f);
        shell_flow(sh, f, MAIL_CLASS_BULK, name, "d");
    }
    assert_int_equal(pr_map_count(&sh->sched->tenants), MANY + 1);
    assert_int_equal(pr_map_count(&sh->sched->queues), 1);
    sched_suspend_tenant(sh->sched, sh->now, PR_SLICE_LIT("\x1emailing 7"), PR_MONO_NEVER);
    for (uint32_t f = 1; f <= MANY; f++)
        sched_flow_gone(sh->sched, sh->now, f);
    assert_int_equal(pr_map_count(&sh->sched->tenants), 0);
    sched_check_invariants(sh->sched);
    shell_free(sh);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_turns), cmocka_unit_test(test_stops),
                                       cmocka_unit_test(test_two_stops), cmocka_unit_test(test_many), cmocka_unit_test(test_hours),
 cmocka_unit_test(test_a_slowed_campaign_is_told_from_its_flow)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
