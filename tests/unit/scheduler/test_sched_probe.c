/* Probes of destinations that are down. Each flow has its own destination and one row, which is due in hours. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "sched_shell.h"
#include "scheduler/core/internal.h"

enum { SMARTHOST = 1, LOGIN_CODE, GREYLISTED, FIRST_DEAD, DUE_IN_MS = 4 * 3600 * 1000 };

static bool is_unreached(void *data, const struct sched_row *row)
{
    (void)data;
    return row->flow != GREYLISTED;
}

static bool is_routed(void *data, uint32_t flow)
{
    (void)data;
    return flow == SMARTHOST;
}

/* As a new leader finds them. */
static void add_flows(struct shell *sh, uint32_t n)
{
    sh->rows = pr_calloc(n, sizeof *sh->rows);
    sh->n_rows = n;
    for (uint32_t id = 1; id <= n; id++)
        sh->rows[id - 1] = (struct sched_row){.flow = id, .key = {sh->now.wall.ms + DUE_IN_MS, id, 0}, .attempt = 8};
    for (uint32_t id = n; id > 0; id--) {
        char name[32];
        (void)snprintf(name, sizeof name, "d%u.example", id);
        const struct sched_flow_spec spec = {.flow = id,
                                             .tenant = PR_SLICE_LIT("t"),
                                             .class_ = id == LOGIN_CODE ? MAIL_CLASS_TRANSACTIONAL : MAIL_CLASS_NORMAL,
                                             .pool = PR_SLICE_LIT("p"),
                                             .destination = pr_slice_str(name),
                                             .cold = true};
        sched_flow_added(sh->sched, sh->now, &spec);
        shell_credit(sh, 1, name, 1000);
    }
}

static void fail_probe(struct shell *sh, const struct sched_issue *issue)
{
    const struct sched_result r = {
        .ref = issue->ref, .lane = 1, .pending_left = true, .site_failure = true, .unheard = true, .unreached = true};
    struct sched_decision decision;
    sched_issue_done(sh->sched, sh->now, &issue->ref, true);
    assert_int_equal(sched_result(sh->sched, sh->now, &r, &decision), 0);
    assert_true(decision.uncounted);
    assert_int_equal(decision.next_due_ms, issue->row.key.due_ms);
    sched_row_gone(sh->sched, sh->now, issue->row.flow, &issue->row.key);
    sched_row_filed(sh->sched, sh->now, &issue->row);
    sched_result_done(sh->sched, sh->now, &issue->ref, true);
}

/* Returns the number of dead domains that were probed in the last five minutes. */
static unsigned probe_for_a_while(uint32_t dead)
{
    enum { SECONDS = 900 };
    struct shell *sh = shell_new(NULL);
    struct sched_actions actions = *sh->sched->act;
    unsigned *probed_at = pr_calloc(FIRST_DEAD + dead, sizeof *probed_at), lately = 0;
    actions.unreached = is_unreached;
    actions.routed = is_routed;
    sh->sched->act = &actions;
    shell_lane(sh, 1, 1000);
    add_flows(sh, FIRST_DEAD + dead - 1);
    for (unsigned second = 1; second <= SECONDS; second++) {
        shell_pass(sh, 1000);
        sched_tick(sh->sched, sh->now);
        assert_in_range(sh->n_issues, 0, 10);
        for (size_t i = 0; i < sh->n_issues; i++) {
            probed_at[sh->issues[i].row.flow] = second;
            fail_probe(sh, &sh->issues[i]);
        }
        sh->n_issues = 0;
        assert_in_range(second - probed_at[SMARTHOST], 0, 300);
        assert_in_range(second - probed_at[LOGIN_CODE], 0, 60);
    }
    assert_int_equal(probed_at[GREYLISTED], 0);
    for (uint32_t i = 0; i < dead; i++)
        lately += probed_at[FIRST_DEAD + i] > SECONDS - 300;
    pr_free(probed_at);
    shell_free(sh);
    return lately;
}

static void test_each_dead_domain_is_probed(void **state)
{
    (void)state;
    assert_int_equal(probe_for_a_while(2000), 2000);
}

static void test_dead_domains_take_turns_and_delay_nobody(void **state)
{
    (void)state;
    assert_int_equal(probe_for_a_while(100000), 8 * 300);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_dead_domain_is_probed),
                                       cmocka_unit_test(test_dead_domains_take_turns_and_delay_nobody)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
