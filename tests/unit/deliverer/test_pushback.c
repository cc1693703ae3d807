/* Which refusals the lane takes for a limit of the host, and which for the fault of the mail. Also: who goes first. */
#include "common/base/rng.h"
#include "deliverer/core/extent.h"
#include "deliverer/core/pushback.h"
#include "tests/unit/deliverer/lane_world.h"

#define TEXT PR_SLICE_LIT("451 4.7.0 not now")
enum { USUAL = 1, RARE = 2 };

static struct dlv_job *started(struct world *w)
{
    struct dlv_job *job = job_send(w, 0, 5);
    turn(w);
    assert_int_equal(job->phase, DLV_PHASE_STARTED);
    return job;
}

/* True: the job is tried again. */
static bool reply(struct world *w, struct dlv_job *job, enum dlv_sign sign, uint32_t domain)
{
    struct dlv_conn *conn = job->conn;
    bool again = dlv_lane_replied(w->lane, job, &(struct dlv_reply){sign, TEXT, {domain, USUAL}}, w->now);
    if (again)
        assert_true(dlv_lane_requeue(w->lane, job, true, w->now));
    else
        dlv_lane_done(w->lane, job, sign == DLV_SIGN_DELIVERED ? DLV_SITE_OK : DLV_SITE_UNTOUCHED, TEXT);
    dlv_lane_idle(w->lane, conn, w->now);
    turn(w);
    return again;
}

static void begin_working(struct world *w, uint32_t slots)
{
    world_open(w, slots);
    for (int i = 0; i < 20; i++)
        assert_false(reply(w, started(w), DLV_SIGN_DELIVERED, USUAL));
}

static struct mail_pushback told(struct world *w)
{
    pass(w, 1000);
    ask_gate(w);
    assert_int_equal(w->n_wants, 1);
    return w->wants[0].pushback;
}

static bool is_excused(struct world *w)
{
    struct dlv_lane_action a;
    struct dlv_conn conn;
    (void)job_send(w, 0, 5);
    assert_true(dlv_lane_next(w->lane, &a, w->now) && a.type == DLV_LANE_OPEN);
    dlv_lane_open(w->lane, &conn, a.dest, w->now);
    conn.answered = true;
    bool excused = dlv_lane_refused(w->lane, &conn, TEXT, w->now);
    dlv_lane_closed(w->lane, &conn, w->now);
    turn(w);
    return excused;
}

static void test_refused_connection(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 2);
    assert_false(is_excused(&w)); /* nothing works */
    assert_true(is_excused(&w));
    assert_int_equal(w.opened, 0);
    assert_int_equal(told(&w).refused, 1);
    world_end(&w);
}

static void test_a_deferral_counts_if_the_message_passes_elsewhere(void **state)
{
    (void)state;
    for (unsigned passes = 0; passes < 2; passes++) {
        struct world w;
        begin_working(&w, 2);
        struct dlv_job *first = started(&w), *second = started(&w);
        assert_true(reply(&w, second, DLV_SIGN_DEFERRED, USUAL));
        assert_int_equal(w.n_conns, 1);
        assert_false(reply(&w, first, DLV_SIGN_DELIVERED, USUAL));
        assert_false(reply(&w, second, passes ? DLV_SIGN_DELIVERED : DLV_SIGN_DEFERRED, USUAL));
        assert_int_equal(told(&w).refused, passes);
        world_end(&w);
    }
}

static void test_one_throttled_domain_slows_no_other(void **state)
{
    struct world w;
    (void)state;
    begin_working(&w, 1);
    for (int i = 0; i < 20; i++) {
        assert_false(reply(&w, started(&w), DLV_SIGN_RATE, RARE));
        assert_false(reply(&w, started(&w), DLV_SIGN_DELIVERED, USUAL));
    }
    assert_int_equal(told(&w).throttled, 0);
    world_end(&w);
}

static void test_a_few_throttled_domains_slow_no_other(void **state)
{
    struct world w;
    (void)state;
    begin_working(&w, 1);
    for (uint32_t i = 0; i < 30; i++) {
        struct dlv_job *job = started(&w);
        if (reply(&w, job, DLV_SIGN_RATE, RARE + i % 3)) {
            assert_true(i < 10);
            pass(&w, 1000);
            assert_false(reply(&w, job, DLV_SIGN_DELIVERED, RARE + i % 3));
        }
        for (int k = 0; k < 4; k++)
            assert_false(reply(&w, started(&w), DLV_SIGN_DELIVERED, USUAL));
    }
    assert_int_equal(told(&w).throttled, 0);
    world_end(&w);
}

/* Sender 0 has a drawn share of the mail, and the others divide the rest. The limit is on all, on sender 0, or on a few
 * others. */
static void test_whose_limit_it_is(void **state)
{
    unsigned misjudged = 0;
    (void)state;
    for (uint64_t seed = 0; seed < 600; seed++) {
        struct pr_rng rng;
        struct dlv_extent x = {0};
        unsigned refusals = 0, of_all = 0;
        pr_rng_init(&rng, seed);
        uint64_t percent = 10 + pr_rng_below(&rng, 81), others = 1ULL << pr_rng_below(&rng, 9),
                 few = 1 + pr_rng_below(&rng, DLV_EXTENT_KEPT);
        for (pr_mono now = {1}; refusals < 1000; now.ms += 10) {
            uint32_t who = pr_rng_below(&rng, 100) < percent ? 0 : 1 + (uint32_t)pr_rng_below(&rng, others);
            const bool limited[] = {true, who == 0, who > 0 && who <= few};
            if (!limited[seed % 3] || pr_rng_below(&rng, 4) > 0) {
                dlv_extent_passed(&x, who);
                continue;
            }
            bool all = dlv_extent_refused(&x, who, now);
            of_all += ++refusals > 500 && all;
        }
        if (seed % 3 == 0)
            misjudged += 500 - of_all;
        else if (of_all > 0)
            fail_msg("seed %u: %u of 500 refusals concerned all", (unsigned)seed, of_all);
    }
    assert_in_range(misjudged, 0, 200 * 500 / 150); /* the chance that extent.c accepts */
}

static void test_one_crowded_domain_closes_no_working_connection(void **state)
{
    struct world w;
    (void)state;
    begin_working(&w, 2);
    struct dlv_job *first = started(&w);
    (void)started(&w);
    assert_false(reply(&w, first, DLV_SIGN_CONNECTIONS, RARE));
    assert_int_equal(told(&w).refused, 0);
    assert_true(reply(&w, started(&w), DLV_SIGN_CONNECTIONS, USUAL));
    world_end(&w);
}

static void test_a_rate_without_words_is_told_from_greylisting(void **state)
{
    (void)state;
    for (unsigned is_rate = 0; is_rate < 2; is_rate++) {
        struct world w;
        begin_working(&w, 1);
        for (int i = 0; i < 7; i++)
            assert_false(reply(&w, started(&w), DLV_SIGN_DEFERRED, USUAL));
        struct dlv_job *job = started(&w);
        assert_true(reply(&w, job, DLV_SIGN_DEFERRED, USUAL));
        assert_int_equal(job->phase, DLV_PHASE_READY);
        pass(&w, 500);
        assert_false(reply(&w, job, is_rate ? DLV_SIGN_DELIVERED : DLV_SIGN_DEFERRED, USUAL));
        job = started(&w);
        assert_int_equal(reply(&w, job, DLV_SIGN_DEFERRED, USUAL), is_rate);
        pass(&w, 500);
        assert_false(reply(&w, is_rate ? job : started(&w), DLV_SIGN_DELIVERED, USUAL));
        assert_int_equal(told(&w).throttled, is_rate);
        world_end(&w);
    }
}

static void test_closed_connections_may_mean_a_rate(void **state)
{
    (void)state;
    for (unsigned early = 0; early < 2; early++) { /* otherwise it is a limit for each connection */
        struct world w;
        begin_working(&w, 1);
        w.conns[0]->use.carried = early ? 1 : 20;
        for (int i = 1; i <= 8; i++)
            assert_int_equal(reply(&w, started(&w), DLV_SIGN_CLOSED, USUAL), early && i == 8);
        world_end(&w);
    }
}

static void test_login_codes_overtake_but_not_for_ever(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 1);
    struct dlv_job *running = started(&w), *bulk = job_send(&w, 0, 5);
    for (int i = 0; i <= 16; i++) {
        struct dlv_job *code = job_make(&w, 0, 5);
        code->urgent = true;
        assert_int_equal(job_arrives(&w, code), DLV_ADMIT_OK);
        assert_false(reply(&w, running, DLV_SIGN_DELIVERED, USUAL));
        running = i < 16 ? code : bulk;
        assert_int_equal(running->phase, DLV_PHASE_STARTED);
    }
    world_end(&w);
}

static void test_only_a_silent_host_is_given_up_early(void **state)
{
    (void)state;
    for (unsigned heard = 0; heard < 2; heard++) {
        struct world w;
        struct dlv_conn conn;
        unsigned aborts = 0;
        begin_working(&w, 2);
        dlv_lane_open(w.lane, &conn, w.conns[0]->dest, w.now);
        if (heard)
            dlv_lane_heard(&conn);
        for (int second = 0; second < 7; second++) {
            assert_false(reply(&w, started(&w), DLV_SIGN_DELIVERED, USUAL));
            pass(&w, 1000);
            aborts += w.aborts;
        }
        assert_int_equal(aborts, !heard);
        dlv_lane_closed(w.lane, &conn, w.now);
        world_end(&w);
    }
}

static unsigned aborts_of_a_silent_connection(struct world *w)
{
    struct dlv_lane_action a;
    struct dlv_conn conn;
    unsigned aborts = 0;
    assert_true(dlv_lane_next(w->lane, &a, w->now) && a.type == DLV_LANE_OPEN);
    dlv_lane_open(w->lane, &conn, a.dest, w->now);
    conn.answered = true;
    for (int second = 0; second < 28 && aborts == 0; second++) {
        renew(w);
        pass(w, 1000);
        aborts += w->aborts;
    }
    assert_true(aborts == 0 || dlv_lane_refused(w->lane, &conn, TEXT, w->now));
    dlv_lane_closed(w->lane, &conn, w->now);
    return aborts;
}

static void test_silence_beside_other_lanes_is_a_refusal_once(void **state)
{
    (void)state;
    for (unsigned others = 0; others < 2; others++) {
        struct world w;
        world_open(&w, 2);
        const struct dlv_grant g = {
            .destination = DEST, .pool = POOL, .seq = ++w.next_seq, .slots = 2, .others_work = others};
        assert_true(dlv_lane_gate_grant(w.lane, 0, w.epoch, w.t_seq, 30000, &g, 1, w.now));
        (void)job_send(&w, 0, 5);
        assert_int_equal(aborts_of_a_silent_connection(&w), others);
        assert_int_equal(aborts_of_a_silent_connection(&w), 0);
        world_end(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_refused_connection),
        cmocka_unit_test(test_a_deferral_counts_if_the_message_passes_elsewhere),
        cmocka_unit_test(test_one_throttled_domain_slows_no_other),
        cmocka_unit_test(test_a_few_throttled_domains_slow_no_other),
        cmocka_unit_test(test_whose_limit_it_is),
        cmocka_unit_test(test_a_rate_without_words_is_told_from_greylisting),
        cmocka_unit_test(test_closed_connections_may_mean_a_rate),
        cmocka_unit_test(test_login_codes_overtake_but_not_for_ever),
        cmocka_unit_test(test_silence_beside_other_lanes_is_a_refusal_once),
        cmocka_unit_test(test_only_a_silent_host_is_given_up_early),
        cmocka_unit_test(test_one_crowded_domain_closes_no_working_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
