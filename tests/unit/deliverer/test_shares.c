/* One tenant's hosts are silent, before their greeting or after it. Another tenant's mail leaves with no time passing.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "lane_world.h"

enum { PLACES = 32, OPENINGS = 64, DOMAINS = 200 };

static struct dlv_job *send_to(struct world *w, const char *tenant, unsigned domain, bool shared)
{
    char name[24];
    (void)snprintf(name, sizeof name, "d%u.example", domain);
    const struct dlv_grant g = {.destination = pr_slice_str(name), .pool = POOL, .seq = ++w->next_seq, .slots = 1};
    dlv_lane_demand(w->lane, 0, 5, g.destination, POOL, 1, 1, w->now);
    ask_gate(w);
    assert_true(dlv_lane_gate_grant(w->lane, 0, w->epoch, w->t_seq, 30000, &g, 1, w->now));
    struct dlv_job *job = job_make(w, 0, 5);
    job->tenant = pr_slice_str(tenant);
    job->shared = shared;
    job->urgent = true;
    assert_int_equal(dlv_lane_add(w->lane, job, g.destination, POOL, w->now), DLV_ADMIT_OK);
    return job;
}

static void flood(struct world *w, bool shared)
{
    world_open(w, 0);
    w->o.connections_max = PLACES;
    w->o.openings_max = OPENINGS;
    dlv_lane_configure(w->lane, &w->o);
    for (unsigned i = 0; i < DOMAINS; i++)
        (void)send_to(w, "loud", i, shared);
}

static void turn_without_greetings(struct world *w)
{
    for (struct dlv_lane_action a; dlv_lane_next(w->lane, &a, w->now);) {
        assert_int_equal(a.type, DLV_LANE_OPEN);
        w->conns[w->n_conns] = pr_new(struct dlv_conn);
        dlv_lane_open(w->lane, w->conns[w->n_conns++], a.dest, w->now);
    }
}

static void expect_service(struct world *w, unsigned domain)
{
    struct dlv_job *code = send_to(w, "quiet", domain, true);
    turn(w);
    if (domain < DOMAINS) { /* the other tenant's job was there first */
        job_finish(w, dlv_lane_find(w->lane, 0, &(struct dlv_ref){domain + 1, 1, (domain + 1) * 1000ULL}));
        turn(w);
    }
    assert_int_equal(code->phase, DLV_PHASE_STARTED);
}

static void test_silent_before_the_greeting(void **state)
{
    struct world w;
    (void)state;
    flood(&w, true);
    turn_without_greetings(&w);
    assert_true(pr_slice_eq_str(dlv_lane_over_share(w.lane), "loud"));
    expect_service(&w, DOMAINS);
    expect_service(&w, DOMAINS - 1);
    world_end(&w);
}

static void test_silent_after_the_greeting(void **state)
{
    struct world w;
    (void)state;
    flood(&w, true);
    turn(&w);
    assert_true(pr_slice_eq_str(dlv_lane_over_share(w.lane), "loud"));
    expect_service(&w, DOMAINS);
    expect_service(&w, PLACES); /* its connection waits for a place */
    world_end(&w);
}

static void test_silent_name_servers(void **state)
{
    struct world w;
    (void)state;
    flood(&w, true);
    dlv_lane_resolver_busy(w.lane, true);
    turn_without_greetings(&w);
    assert_in_range(w.n_conns, 1, OPENINGS / 8);
    expect_service(&w, DOMAINS);
    dlv_lane_resolver_busy(w.lane, false);
    turn_without_greetings(&w);
    assert_in_range(w.n_conns, OPENINGS / 4 * 3, OPENINGS - 1);
    world_end(&w);
}

static void test_a_single_sender_gets_all(void **state)
{
    struct world w;
    (void)state;
    flood(&w, false);
    turn_without_greetings(&w);
    assert_int_equal(w.n_conns, OPENINGS);
    assert_int_equal(dlv_lane_over_share(w.lane).len, 0);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_silent_before_the_greeting),
        cmocka_unit_test(test_silent_after_the_greeting),
        cmocka_unit_test(test_silent_name_servers),
        cmocka_unit_test(test_a_single_sender_gets_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
