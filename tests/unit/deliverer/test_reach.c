/* Whose fault it is when a new connection gets no answer, as the lane sees it. */
#include "deliverer/core/pushback.h"
#include "deliverer/core/reach.h"
#include "deliverer/core/results/record.h"
#include "lane_world.h"

static const char *const names[] = {"a.example", "b.example", "c.example"};

/* Lets time pass. New connections wait for their hosts, and aborted ones are closed. */
static void run(struct world *w, uint64_t ms)
{
    struct dlv_lane_action a;
    for (uint64_t end = w->now.ms + ms;; w->now.ms += 10) {
        dlv_lane_tick(w->lane, w->now);
        while (dlv_lane_next(w->lane, &a, w->now)) {
            if (a.type == DLV_LANE_OPEN) {
                struct dlv_conn *conn = w->conns[w->n_conns++] = pr_new(struct dlv_conn);
                struct dlv_try t = {.host = dlv_trait_hash(dlv_dest_name(a.dest)), .route = PR_SLICE_LIT("route")};
                dlv_lane_open(w->lane, conn, a.dest, w->now);
                dlv_lane_tries(w->lane, conn, &t, w->now);
            } else if (a.type == DLV_LANE_QUIT || (a.type == DLV_LANE_ABORT && a.conn->aborted)) {
                w->aborts += a.type == DLV_LANE_ABORT;
                if (a.conn->jobs == 0)
                    conn_gone(w, a.conn);
            }
        }
        if (w->now.ms >= end)
            return;
    }
}

static struct dlv_want asks(struct world *w, const char *name)
{
    ask_gate(w);
    for (size_t i = 0; i < w->n_wants; i++)
        if (pr_slice_eq_str(w->wants[i].destination, name))
            return w->wants[i];
    fail_msg("the gate is told nothing of %s", name);
    return (struct dlv_want){.wants = 0};
}

static void lend(struct world *w, const char *name, uint32_t slots, enum mail_standing standing)
{
    struct dlv_grant g = {
        .destination = pr_slice_str(name), .pool = POOL, .seq = ++w->next_seq, .slots = slots, .standing = standing};
    ask_gate(w);
    assert_true(dlv_lane_gate_grant(w->lane, 0, w->epoch, w->t_seq, 30000, &g, 1, w->now));
}

/* A job arrives, and a connection begins to wait for its host. */
static struct dlv_conn *send_to(struct world *w, const char *name, enum mail_standing standing)
{
    size_t before = w->n_conns;
    assert_int_equal(dlv_lane_add(w->lane, job_make(w, 0, 5), pr_slice_str(name), POOL, w->now), DLV_ADMIT_OK);
    lend(w, name, 1, standing);
    run(w, 0);
    return w->n_conns > before ? w->conns[before] : NULL;
}

static void begin(struct world *w)
{
    world_begin(w);
    assert_true(dlv_lane_shard(w->lane, 0, 5, true, w->now));
    dlv_lane_gate_epoch(w->lane, 0, w->epoch, w->now);
}

static unsigned returned(struct world *w)
{
    unsigned n = 0;
    for (struct dlv_job *job; (job = dlv_lane_next_return(w->lane)) != NULL; n++)
        pr_free(job);
    return n;
}

static enum dlv_fault refuse(struct world *w, struct dlv_conn *conn, bool local)
{
    enum dlv_fault fault = dlv_lane_unreached(w->lane, conn, local, PR_SLICE_LIT("refused"), w->now);
    struct dlv_job *job = fault == DLV_FAULT_UNKNOWN ? NULL : dlv_lane_failed(w->lane, conn, w->now);
    if (job != NULL)
        dlv_lane_done(w->lane, job, fault == DLV_FAULT_SITE ? DLV_SITE_FAILED : DLV_SITE_UNTOUCHED, PR_SLICE_LIT(""));
    conn_gone(w, conn);
    run(w, 0);
    return fault;
}

static void deliver(struct world *w, struct dlv_conn *conn)
{
    dlv_lane_ready(w->lane, conn, w->now);
    job_finish(w, dlv_lane_take(w->lane, conn, w->now));
    conn_gone(w, conn);
    run(w, 0);
}

static int trouble(struct world *w)
{
    struct dlv_trouble t;
    return dlv_lane_next_trouble(w->lane, &t) ? (int)t.extent : -1;
}

static void test_without_an_answer_the_job_goes_back_and_others_try_first(void **state)
{
    struct world w;
    (void)state;
    begin(&w);
    (void)send_to(&w, names[0], MAIL_STANDING_ONE_OF_MANY);
    run(&w, 600);
    assert_int_equal(returned(&w), 0);
    run(&w, 200);
    assert_int_equal(returned(&w), 1);
    assert_int_equal(w.n_conns, 0);
    dlv_lane_demand(w.lane, 0, 5, pr_slice_str(names[0]), POOL, 1, 1, w.now);
    run(&w, 0);
    struct dlv_want told = asks(&w, names[0]);
    assert_true(told.reach == MAIL_REACH_FAILING && told.wants == 0 && told.site_failures == 0);
    run(&w, 400);
    assert_int_equal(asks(&w, names[0]).wants, 1);
    /* The others have failed too. */
    assert_int_equal(refuse(&w, send_to(&w, names[0], MAIL_STANDING_ALONE), false), DLV_FAULT_SITE);
    assert_int_equal(trouble(&w), -1);
    world_end(&w);
}

static void test_a_lone_lane_waits_for_its_host(void **state)
{
    struct world w;
    (void)state;
    begin(&w);
    struct dlv_conn *conn = send_to(&w, names[0], MAIL_STANDING_ALONE);
    run(&w, 5000);
    assert_int_equal(returned(&w) + w.aborts, 0);
    assert_int_equal(refuse(&w, conn, false), DLV_FAULT_SITE);
    world_end(&w);
}

static struct dlv_conn *probe(struct world *w, const char *name)
{
    run(w, 3000);
    assert_int_equal(asks(w, name).reach, MAIL_REACH_PROBING);
    lend(w, name, 1, MAIL_STANDING_OUTDONE);
    run(w, 0);
    assert_true(w->n_conns == 1 && w->conns[0]->probe);
    assert_true(pr_slice_eq_str(dlv_dest_route(w->conns[0]->dest), "route"));
    return w->conns[0];
}

static void test_a_lane_that_is_outdone_is_named_until_a_probe_passes(void **state)
{
    struct world w;
    (void)state;
    begin(&w);
    assert_int_equal(refuse(&w, send_to(&w, names[0], MAIL_STANDING_ONE_OF_MANY), false), DLV_FAULT_UNKNOWN);
    assert_false(dlv_lane_is_useless(w.lane, w.now));
    assert_null(send_to(&w, names[0], MAIL_STANDING_OUTDONE));
    assert_int_equal(returned(&w), 2);
    assert_true(dlv_lane_is_useless(w.lane, w.now));
    assert_int_equal(trouble(&w), -1);
    lend(&w, names[0], 0, MAIL_STANDING_OUTDONE);
    assert_int_equal(refuse(&w, probe(&w, names[0]), false), DLV_FAULT_UNKNOWN);
    assert_int_equal(trouble(&w), DLV_TROUBLE_HERE);
    lend(&w, names[0], 0, MAIL_STANDING_OUTDONE);
    dlv_lane_ready(w.lane, probe(&w, names[0]), w.now);
    run(&w, 0);
    assert_int_equal(trouble(&w), DLV_TROUBLE_OVER);
    assert_int_equal(asks(&w, names[0]).reach, MAIL_REACH_FINE);
    assert_false(dlv_lane_is_useless(w.lane, w.now));
    world_end(&w);
}

/* The other deliverer has had a failure too, and no further mail shows that it succeeds. */
static void test_a_lane_that_is_named_probes_when_it_is_no_longer_outdone(void **state)
{
    struct world w;
    (void)state;
    begin(&w);
    (void)refuse(&w, send_to(&w, names[0], MAIL_STANDING_ONE_OF_MANY), false);
    assert_int_equal(returned(&w), 1);
    lend(&w, names[0], 0, MAIL_STANDING_OUTDONE);
    (void)refuse(&w, probe(&w, names[0]), false);
    assert_int_equal(trouble(&w), DLV_TROUBLE_HERE);
    lend(&w, names[0], 0, MAIL_STANDING_ONE_OF_MANY);
    run(&w, 3000);
    assert_int_equal(asks(&w, names[0]).reach, MAIL_REACH_PROBING);
    lend(&w, names[0], 1, MAIL_STANDING_ONE_OF_MANY);
    run(&w, 0);
    assert_int_equal(w.n_conns, 1);
    dlv_lane_ready(w.lane, w.conns[0], w.now);
    assert_int_equal(trouble(&w), DLV_TROUBLE_OVER);
    world_end(&w);
}

static void test_a_lone_lane_that_reaches_nothing_blames_nobody_and_goes_on(void **state)
{
    struct world w;
    struct dlv_conn *conns[3];
    (void)state;
    begin(&w);
    for (int i = 0; i < 3; i++)
        deliver(&w, send_to(&w, names[i], MAIL_STANDING_ALONE));
    for (int i = 0; i < 3; i++)
        conns[i] = send_to(&w, names[i], MAIL_STANDING_ALONE);
    run(&w, 1000);
    for (int i = 0; i < 3; i++)
        assert_int_equal(refuse(&w, conns[i], false), DLV_FAULT_OWN);
    assert_int_equal(trouble(&w), DLV_TROUBLE_EVERYWHERE);
    dlv_lane_demand(w.lane, 0, 5, pr_slice_str(names[0]), POOL, 1, 1, w.now);
    assert_null(send_to(&w, names[0], MAIL_STANDING_ALONE));
    run(&w, 2100);
    deliver(&w, send_to(&w, names[0], MAIL_STANDING_ALONE));
    assert_int_equal(trouble(&w), DLV_TROUBLE_OVER);
    world_end(&w);
}

static void test_a_lane_does_not_take_its_own_delay_for_a_silent_host(void **state)
{
    struct world w;
    (void)state;
    begin(&w);
    (void)send_to(&w, names[0], MAIL_STANDING_ONE_OF_MANY);
    for (int i = 0; i < 10; i++) {
        dlv_lag_sleep(dlv_lane_lag(w.lane), w.now, w.now);
        w.now.ms += 300;
        dlv_lag_wake(dlv_lane_lag(w.lane), w.now);
        run(&w, 0);
        assert_true(i > 5 || returned(&w) == 0);
    }
    assert_int_equal(returned(&w), 1);
    world_end(&w);
}

/* Otherwise it would give back all its jobs, and withdraw its sources. */
static void test_three_slow_hosts_beside_a_success_are_not_the_lanes_fault(void **state)
{
    (void)state;
    for (int succeeds = 0; succeeds < 2; succeeds++) {
        struct world w;
        begin(&w);
        for (int i = 0; i < 3; i++)
            deliver(&w, send_to(&w, names[i], MAIL_STANDING_ONE_OF_MANY));
        for (int i = 0; i < 3; i++)
            (void)send_to(&w, names[i], MAIL_STANDING_ONE_OF_MANY);
        run(&w, 500);
        if (succeeds)
            deliver(&w, send_to(&w, "quick.example", MAIL_STANDING_ONE_OF_MANY));
        run(&w, 300);
        assert_int_equal(asks(&w, names[0]).reach, succeeds ? MAIL_REACH_FAILING : MAIL_REACH_NOTHING);
        world_end(&w);
    }
}

static void test_hosts_that_never_answered_prove_nothing_against_the_lane(void **state)
{
    struct world w;
    (void)state;
    begin(&w);
    for (int i = 0; i < 3; i++)
        assert_int_equal(refuse(&w, send_to(&w, names[i], MAIL_STANDING_ALONE), false), DLV_FAULT_SITE);
    assert_int_equal(refuse(&w, send_to(&w, names[0], MAIL_STANDING_ALONE), true), DLV_FAULT_OWN);
    world_end(&w);
}

static void test_a_new_lane_is_patient_on_a_machine_that_has_been_up_for_days(void **state)
{
    struct world w;
    (void)state;
    world_begin(&w);
    w.now.ms += 3 * 86400000ULL;
    assert_true(dlv_lane_shard(w.lane, 0, 5, true, w.now));
    dlv_lane_gate_epoch(w.lane, 0, w.epoch, w.now);
    struct dlv_conn *first = send_to(&w, names[0], MAIL_STANDING_ALONE);
    struct dlv_conn *second = send_to(&w, names[1], MAIL_STANDING_ALONE);
    assert_int_equal(refuse(&w, first, true), DLV_FAULT_OWN);
    assert_int_equal(refuse(&w, second, false), DLV_FAULT_OWN);
    world_end(&w);
}

static void test_a_lane_probes_as_soon_as_its_resolver_is_back(void **state)
{
    struct world w;
    (void)state;
    begin(&w);
    (void)refuse(&w, send_to(&w, names[0], MAIL_STANDING_ONE_OF_MANY), false);
    assert_int_equal(returned(&w), 1);
    dlv_lane_lacks_resolver(w.lane, true);
    for (int i = 0; i < 4; i++) {
        lend(&w, names[0], 0, MAIL_STANDING_OUTDONE);
        run(&w, 8000);
        (void)refuse(&w, probe(&w, names[0]), true);
    }
    lend(&w, names[0], 0, MAIL_STANDING_OUTDONE);
    dlv_lane_lacks_resolver(w.lane, false);
    (void)refuse(&w, probe(&w, names[0]), false); /* as one does that began during the outage */
    lend(&w, names[0], 0, MAIL_STANDING_OUTDONE);
    dlv_lane_ready(w.lane, probe(&w, names[0]), w.now);
    assert_int_equal(trouble(&w), DLV_TROUBLE_OVER);
    world_end(&w);
}

/* One connection is refused beside another, which then ends. */
static uint32_t refusals_reported(bool next_fails)
{
    struct world w;
    begin(&w);
    struct dlv_conn *first = send_to(&w, names[0], MAIL_STANDING_ONE_OF_MANY);
    for (int i = 0; i < 9; i++)
        assert_int_equal(dlv_lane_add(w.lane, job_make(&w, 0, 5), pr_slice_str(names[0]), POOL, w.now), DLV_ADMIT_OK);
    lend(&w, names[0], 2, MAIL_STANDING_ONE_OF_MANY);
    run(&w, 0);
    assert_int_equal(w.n_conns, 2);
    dlv_lane_ready(w.lane, first, w.now);
    assert_true(dlv_lane_refused(w.lane, w.conns[1], PR_SLICE_LIT("refused"), w.now));
    conn_gone(&w, w.conns[1]);
    conn_gone(&w, first);
    run(&w, 0);
    assert_int_equal(w.n_conns, 1);
    if (next_fails)
        assert_int_equal(refuse(&w, w.conns[0], false), DLV_FAULT_UNKNOWN);
    (void)returned(&w);
    uint32_t refused = asks(&w, names[0]).pushback.refused;
    world_end(&w);
    return refused;
}

static void test_a_lane_that_steps_back_reports_no_limit(void **state)
{
    (void)state;
    assert_int_equal(refusals_reported(false), 1);
    assert_int_equal(refusals_reported(true), 0);
}

/* The gate keeps the slot from the other deliverers until then. */
static void test_a_lane_that_fails_acknowledges_the_loss_of_an_unused_slot_at_once(void **state)
{
    struct world w;
    (void)state;
    begin(&w);
    dlv_lane_demand(w.lane, 0, 5, pr_slice_str(names[0]), POOL, 4, 1, w.now);
    run(&w, 0);
    lend(&w, names[0], 1, MAIL_STANDING_ONE_OF_MANY);
    dlv_lane_lacks_resolver(w.lane, true);
    run(&w, 400);
    assert_int_equal(asks(&w, names[0]).reach, MAIL_REACH_NOTHING);
    lend(&w, names[0], 0, MAIL_STANDING_ONE_OF_MANY);
    run(&w, 10);
    assert_true(dlv_lane_gate_due(w.lane, 0, w.now));
    assert_int_equal(asks(&w, names[0]).acked_seq, w.next_seq);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_without_an_answer_the_job_goes_back_and_others_try_first),
        cmocka_unit_test(test_a_lone_lane_waits_for_its_host),
        cmocka_unit_test(test_a_lane_that_is_outdone_is_named_until_a_probe_passes),
        cmocka_unit_test(test_a_lane_that_is_named_probes_when_it_is_no_longer_outdone),
        cmocka_unit_test(test_a_lone_lane_that_reaches_nothing_blames_nobody_and_goes_on),
        cmocka_unit_test(test_a_lane_does_not_take_its_own_delay_for_a_silent_host),
        cmocka_unit_test(test_three_slow_hosts_beside_a_success_are_not_the_lanes_fault),
        cmocka_unit_test(test_hosts_that_never_answered_prove_nothing_against_the_lane),
        cmocka_unit_test(test_a_new_lane_is_patient_on_a_machine_that_has_been_up_for_days),
        cmocka_unit_test(test_a_lane_probes_as_soon_as_its_resolver_is_back),
        cmocka_unit_test(test_a_lane_that_steps_back_reports_no_limit),
        cmocka_unit_test(test_a_lane_that_fails_acknowledges_the_loss_of_an_unused_slot_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
