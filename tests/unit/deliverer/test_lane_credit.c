/* How much credit a lane gives, and how it shares it among the shards. */
#include "lane_world.h"

/* Serves what the shards send within their credit, one slot, and counts. */
static void serve(struct world *w, uint32_t n_shards, unsigned rounds, unsigned counts[])
{
    uint64_t allowed[8] = {0}, sent[8] = {0};
    struct dlv_credit c;
    for (unsigned i = 0; i < rounds; i++) {
        turn(w);
        while (dlv_lane_next_credit(w->lane, &c))
            allowed[c.shard] = PR_MAX(allowed[c.shard], c.jobs_allowed);
        for (uint32_t s = 0; s < n_shards; s++)
            for (; sent[s] < allowed[s]; sent[s]++)
                (void)job_send(w, s, 5);
        turn(w);
        if (w->n_conns == 0 || w->conns[0]->jobs == 0)
            continue;
        for (uint32_t s = 0; s < n_shards; s++)
            for (struct dlv_job *j = dlv_lane_shard_next(w->lane, s, NULL); j != NULL; j = dlv_lane_shard_next(w->lane, s, j))
                if (j->phase == DLV_PHASE_STARTED) {
                    counts[s]++;
                    job_finish(w, j);
                    break;
                }
        struct dlv_job *r;
        while ((r = dlv_lane_next_result(w->lane, w->now)) != NULL) {
            assert_ptr_equal(dlv_lane_ack(w->lane, r->shard, &r->ref), r);
            pr_free(r);
        }
    }
}

static void shards_up(struct world *w, uint32_t n, uint32_t slots, const uint32_t *weights)
{
    world_begin(w);
    dlv_lane_gate_epoch(w->lane, 0, w->epoch, w->now);
    for (uint32_t s = 0; s < n; s++) {
        assert_true(dlv_lane_shard(w->lane, s, 5, true, w->now));
        dlv_lane_demand(w->lane, s, 5, DEST, POOL, 1000, weights == NULL ? 1 : weights[s], w->now);
    }
    turn(w);
    ask_gate(w);
    grant(w, slots);
}

static void test_more_shards_than_slots_take_turns(void **state)
{
    struct world w;
    unsigned counts[8] = {0};
    (void)state;
    shards_up(&w, 8, 1, NULL);
    serve(&w, 8, 1600, counts);
    for (int i = 0; i < 8; i++)
        assert_in_range(counts[i], 160, 240);
    world_end(&w);
}

static uint64_t latest_credit(struct world *w, uint64_t allowed)
{
    for (struct dlv_credit c; dlv_lane_next_credit(w->lane, &c);)
        allowed = c.jobs_allowed;
    return allowed;
}

/* The others have had mail a moment ago, so they still have a share. */
static void test_a_shard_with_mail_does_not_wait_for_idle_shards(void **state)
{
    (void)state;
    for (uint32_t n = 2; n <= 8; n++) {
        struct world w;
        struct dlv_credit c;
        shards_up(&w, n, 1, NULL);
        while (dlv_lane_next_credit(w.lane, &c))
            continue;
        for (uint32_t s = 0; s < n; s++)
            dlv_lane_demand(w.lane, s, 5, DEST, POOL, s == n - 1 ? 1000 : 0, 1, w.now);
        for (uint64_t allowed = 0, sent = 0; sent < 20; sent++) {
            turn(&w);
            while (dlv_lane_next_credit(w.lane, &c))
                allowed = c.shard == n - 1 ? c.jobs_allowed : allowed;
            assert_true(allowed > sent);
            struct dlv_job *job = job_send(&w, n - 1, 5);
            turn(&w);
            job_finish(&w, job);
        }
        world_end(&w);
    }
}

static void test_stranded_connections_use_neither_slots_nor_credit(void **state)
{
    struct world w;
    uint64_t allowed = 0;
    (void)state;
    world_open(&w, 1);
    for (unsigned sent = 0; sent < 20; sent++) {
        allowed = latest_credit(&w, allowed);
        assert_in_range(allowed, sent + 1, sent + 3);
        struct dlv_job *job = job_send(&w, 0, 5);
        turn(&w);
        assert_int_equal(w.opened, 1);
        dlv_lane_dot(w.lane, job);
        dlv_lane_strand(w.lane, job->conn);
        dlv_lane_strand(w.lane, job->conn);
        turn(&w);
    }
    for (struct dlv_job *job = NULL; (job = dlv_lane_shard_next(w.lane, 0, job)) != NULL;)
        job_finish(&w, job);
    conn_gone(&w, w.conns[0]);
    (void)job_send(&w, 0, 5);
    struct dlv_job *second = job_send(&w, 0, 5);
    turn(&w);
    assert_int_equal(w.opened, 1);
    assert_int_equal(second->phase, DLV_PHASE_READY);
    assert_in_range(latest_credit(&w, allowed), 22, 23);
    world_end(&w);
}

static void test_counters_of_past_destinations_are_bounded(void **state)
{
    struct world w;
    (void)state;
    world_begin(&w);
    assert_true(dlv_lane_shard(w.lane, 0, 5, true, w.now));
    dlv_lane_full(w.lane, true); /* a refused job counts too */
    for (unsigned n = 1; !dlv_lane_wants_renewal(w.lane, 0); n++) {
        assert_true(n < 20000);
        struct dlv_job *job = job_make(&w, 0, 5);
        assert_int_equal(dlv_lane_add(w.lane, job, pr_slice(&n, sizeof n), POOL, w.now), DLV_ADMIT_REFUSED);
        pr_free(job);
        if (n % 1000 == 0)
            pass(&w, 7000);
    }
    assert_false(dlv_lane_wants_renewal(w.lane, 1));
    dlv_lane_lost(w.lane, 0);
    assert_true(dlv_lane_shard(w.lane, 0, 5, true, w.now));
    assert_false(dlv_lane_wants_renewal(w.lane, 0));
    world_end(&w);
}

static void test_weights(void **state)
{
    const uint32_t weights[] = {1, 3};
    struct world w;
    struct dlv_credit c;
    uint64_t allowed[2] = {0};
    (void)state;
    shards_up(&w, 2, 4, weights);
    while (dlv_lane_next_credit(w.lane, &c))
        allowed[c.shard] = c.jobs_allowed;
    assert_int_equal(allowed[0], 3);
    assert_int_equal(allowed[1], 9);
    world_end(&w);
}

static void test_credit_is_said_again_on_demand(void **state)
{
    struct world w;
    struct dlv_credit c;
    (void)state;
    world_open(&w, 2);
    assert_true(dlv_lane_next_credit(w.lane, &c));
    uint64_t allowed = c.jobs_allowed;
    turn(&w);
    assert_false(dlv_lane_next_credit(w.lane, &c));
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 50, 1, w.now);
    turn(&w);
    assert_true(dlv_lane_next_credit(w.lane, &c));
    assert_int_equal(c.jobs_allowed, allowed);
    world_end(&w);
}

/* The counter continues at its old value after a destination was forgotten. */
static void test_counter_survives_a_quiet_time(void **state)
{
    struct world w;
    struct dlv_credit c;
    struct dlv_lane_counts counts;
    (void)state;
    world_open(&w, 1);
    while (dlv_lane_next_credit(w.lane, &c))
        ;
    struct dlv_job *job = job_send(&w, 0, 5);
    turn(&w);
    job_finish(&w, job);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 0, 1, w.now);
    uint32_t slots = 1;
    for (int i = 0; i < 20; i++) {
        (void)dlv_lane_shard(w.lane, 0, 5, true, w.now);
        pass(&w, 1000);
        ask_gate(&w);
        if (w.n_wants == 0)
            continue;
        if ((w.wants[0].wants > 0) == slots)
            w.next_seq--; /* the same grant again */
        slots = w.wants[0].wants > 0;
        grant(&w, slots);
    }
    dlv_lane_count(w.lane, &counts);
    assert_int_equal(counts.destinations, 0);
    while (dlv_lane_next_credit(w.lane, &c))
        ;
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 10, 1, w.now);
    turn(&w);
    ask_gate(&w);
    grant(&w, 1);
    assert_true(dlv_lane_next_credit(w.lane, &c));
    assert_int_equal(c.jobs_allowed, 1 + 3);
    world_end(&w);
}

/* --- anything may happen --- */

/* How many jobs the shard may send after the host has taken n, one every gap_ms. */
static uint64_t credit_after(unsigned n, uint64_t gap_ms)
{
    struct world w;
    struct dlv_credit credit = {0};
    world_open(&w, 2);
    for (unsigned i = 0; i < n; i++) {
        w.now.ms += gap_ms;
        finish_with(&w, DLV_SITE_OK);
    }
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 100, 1, w.now);
    turn(&w);
    assert_true(dlv_lane_next_credit(w.lane, &credit));
    world_end(&w);
    return credit.jobs_allowed - n;
}

static void test_credit_follows_the_pace_of_a_quick_host(void **state)
{
    (void)state;
    assert_int_equal(credit_after(100, 25), 6);
    assert_int_equal(credit_after(100, 5), 10);
    assert_int_equal(credit_after(200, 1), 20); /* not 50: ten for each slot at most */
}

static unsigned count_declines(struct world *w)
{
    unsigned n = 0;
    for (struct dlv_credit c; dlv_lane_next_credit(w->lane, &c);)
        n += c.declined;
    return n;
}

static void test_a_lane_that_stays_full_leaves_the_mail_to_others(void **state)
{
    struct world w;
    (void)state;
    shards_up(&w, 1, 1, NULL);
    (void)job_send(&w, 0, 5);
    dlv_lane_full(w.lane, true);
    pass(&w, 900);
    assert_int_equal(count_declines(&w), 0);
    for (unsigned second = 0, n = 0; second < 5; second++) {
        pass(&w, 1000);
        n += count_declines(&w);
        assert_true(second == 0 || n == 1);
    }
    ask_gate(&w);
    assert_int_equal(w.wants[0].wants, 1); /* for the job that it has */
    world_end(&w);
}

static void test_a_lane_that_stops_declines_each_demand(void **state)
{
    struct world w;
    (void)state;
    shards_up(&w, 2, 1, NULL);
    dlv_lane_drain(w.lane);
    turn(&w);
    assert_int_equal(count_declines(&w), 2);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 1, 1, w.now);
    turn(&w);
    assert_int_equal(count_declines(&w), 1);
    world_end(&w);
}

static uint64_t credit_when_urgent(struct world *w, uint64_t allowed)
{
    dlv_lane_demand(w->lane, 0, 5, DEST, POOL, 100, 1, w->now);
    dlv_lane_demand_marks(w->lane, 0, DEST, POOL, true, false, w->now);
    turn(w);
    return latest_credit(w, allowed);
}

static void test_other_mail_cannot_take_the_last_place_of_transactional_mail(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 1);
    (void)job_send(&w, 0, 5);
    uint64_t sent = 1, allowed = credit_when_urgent(&w, 0);
    for (; sent < allowed; sent++)
        (void)job_send(&w, 0, 5);
    allowed = credit_when_urgent(&w, allowed);
    assert_int_equal(allowed, sent + 1);

    struct dlv_job *code = job_make(&w, 0, 5);
    code->urgent = true;
    assert_int_equal(job_arrives(&w, code), DLV_ADMIT_OK);
    assert_int_equal(credit_when_urgent(&w, allowed), allowed);
    world_end(&w);
}

/* As when the transactional mail waits for a quota. */
static void test_that_place_is_not_renewed_for_ever(void **state)
{
    struct world w;
    uint64_t sent = 0;
    (void)state;
    world_open(&w, 1);
    for (uint64_t allowed = 0; sent < 100 && sent < (allowed = credit_when_urgent(&w, allowed)); sent++)
        (void)job_send(&w, 0, 5);
    assert_in_range(sent, 6, 12);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_more_shards_than_slots_take_turns),
        cmocka_unit_test(test_a_shard_with_mail_does_not_wait_for_idle_shards),
        cmocka_unit_test(test_weights),
        cmocka_unit_test(test_other_mail_cannot_take_the_last_place_of_transactional_mail),
        cmocka_unit_test(test_that_place_is_not_renewed_for_ever),
        cmocka_unit_test(test_stranded_connections_use_neither_slots_nor_credit),
        cmocka_unit_test(test_counters_of_past_destinations_are_bounded),
        cmocka_unit_test(test_a_lane_that_stays_full_leaves_the_mail_to_others),
        cmocka_unit_test(test_a_lane_that_stops_declines_each_demand),
        cmocka_unit_test(test_credit_is_said_again_on_demand),
        cmocka_unit_test(test_counter_survives_a_quiet_time),
        cmocka_unit_test(test_credit_follows_the_pace_of_a_quick_host),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
