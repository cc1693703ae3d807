/* The lane's part of the contract with the gate. */
#include "deliverer/core/lane_internal.h"
#include <stdio.h>

#include "common/base/rng.h"
#include "lane_world.h"

static void test_deadline_counts_from_sending(void **state)
{
    struct world w;
    (void)state;
    world_begin(&w);
    dlv_lane_gate_epoch(w.lane, 0, w.epoch, w.now);
    (void)dlv_lane_shard(w.lane, 0, 5, true, w.now);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 9, 1, w.now);
    turn(&w);
    ask_gate(&w);
    pr_mono sent = w.now;
    w.now.ms += 20000; /* the answer was long under way */
    grant(&w, 5);
    (void)job_send(&w, 0, 5);
    turn(&w);
    assert_int_equal(w.opened, 1);
    /* Five seconds before the end nothing is opened any more, though what is open may be used. */
    w.now.ms = sent.ms + 25000;
    (void)dlv_lane_shard(w.lane, 0, 5, true, w.now);
    struct dlv_job *job = job_send(&w, 0, 5);
    turn(&w);
    assert_int_equal(w.opened, 0);
    assert_int_equal(job->phase, DLV_PHASE_READY);
    world_end(&w);
}

static void test_a_lane_leaves_when_the_gate_has_its_slots(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 2);
    dlv_lane_drain(w.lane);
    turn(&w);
    dlv_lane_released(w.lane, 0, 5);
    assert_false(dlv_lane_may_leave(w.lane));
    ask_gate(&w);
    grant(&w, 0);
    assert_false(dlv_lane_may_leave(w.lane));
    assert_true(dlv_lane_gate_due(w.lane, 0, pr_mono_add(w.now, GATE_GAP_MS)));
    renew(&w);
    assert_true(dlv_lane_may_leave(w.lane));
    world_end(&w);
}

static void test_a_lane_waits_for_a_hand_over_but_not_for_a_lost_node(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 0);
    (void)dlv_lane_hears(w.lane, 7, 1, 5, true, w.now);
    dlv_lane_drain(w.lane);
    turn(&w);
    dlv_lane_released(w.lane, 0, 5);
    ask_gate(&w);
    grant(&w, 0);
    renew(&w);
    (void)dlv_lane_hears(w.lane, 7, 1, 5, false, w.now);
    assert_false(dlv_lane_may_leave(w.lane));
    dlv_lane_lost(w.lane, 7);
    assert_true(dlv_lane_may_leave(w.lane));
    world_end(&w);
}

static void test_end_of_the_lease(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 3);
    struct dlv_job *dot = job_send(&w, 0, 5), *run = job_send(&w, 0, 5), *quick = job_send(&w, 0, 5);
    turn(&w);
    dlv_lane_dot(w.lane, dot);
    struct dlv_job *waiting = job_send(&w, 0, 5);
    job_finish(&w, quick);
    struct dlv_conn *conn = w.conns[2];
    /* The gate no longer answers. */
    for (int i = 0; i < 30; i++) {
        (void)dlv_lane_shard(w.lane, 0, 5, true, w.now);
        pass(&w, 1000);
        if (waiting != NULL && waiting->phase == DLV_PHASE_STARTED) {
            job_finish(&w, waiting);
            waiting = NULL;
        }
    }
    assert_null(waiting);
    /* Nothing new starts: idle connections are closed, busy ones continue. */
    struct dlv_job *late = job_make(&w, 0, 5);
    assert_int_equal(job_arrives(&w, late), DLV_ADMIT_OK);
    turn(&w);
    assert_ptr_equal(dlv_lane_next_return(w.lane), late);
    assert_int_equal(w.n_conns, 2);
    assert_int_equal(run->phase, DLV_PHASE_STARTED);
    pr_free(late);
    /* After the hold time all connections are aborted, except one that waits for the reply to its final dot. */
    unsigned aborts = 0;
    for (int i = 0; i < 62; i++) {
        (void)dlv_lane_shard(w.lane, 0, 5, true, w.now);
        pass(&w, 1000);
        aborts += w.aborts;
    }
    assert_int_equal(aborts, 1);
    (void)conn;
    world_end(&w);
}

static void test_shrink_is_acknowledged_when_it_is_true(void **state)
{
    struct world w;
    struct dlv_job *jobs[4];
    (void)state;
    world_open(&w, 4);
    for (int i = 0; i < 4; i++)
        jobs[i] = job_send(&w, 0, 5);
    turn(&w);
    job_finish(&w, jobs[0]);
    ask_gate(&w);
    assert_int_equal(w.n_conns, 4);
    grant(&w, 2);
    assert_int_equal(w.n_conns, 3); /* the idle one went at once, another will go after its job */
    assert_int_equal(w.quits, 2);
    pass(&w, 1000);
    ask_gate(&w);
    assert_int_equal(w.wants[0].open, 3);
    assert_int_equal(w.wants[0].acked_seq, w.next_seq - 1);
    for (int i = 1; i < 4; i++)
        if (jobs[i]->conn->draining) {
            job_finish(&w, jobs[i]);
            jobs[i] = NULL;
        }
    turn(&w);
    assert_true(dlv_lane_gate_due(w.lane, 0, (pr_mono){w.now.ms + 10})); /* the gate wants to know soon */
    ask_gate(&w);
    assert_int_equal(w.wants[0].open, 2);
    assert_int_equal(w.wants[0].acked_seq, w.next_seq);
    world_end(&w);
}

static void test_old_grants_are_ignored(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 4);
    struct dlv_grant g = {.destination = DEST, .pool = POOL, .seq = 0, .slots = 100};
    struct dlv_lane_counts c;
    /* Lower sequence number. */
    assert_true(dlv_lane_gate_grant(w.lane, 0, w.epoch, w.t_seq, 30000, &g, 1, w.now));
    dlv_lane_count(w.lane, &c);
    assert_int_equal(c.slots, 4);
    /* A grant of an older gate, and one for an unknown request. */
    g.seq = 99;
    assert_false(dlv_lane_gate_grant(w.lane, 0, w.epoch - 1, w.t_seq, 30000, &g, 1, w.now));
    assert_false(dlv_lane_gate_grant(w.lane, 0, w.epoch, w.t_seq + 1, 30000, &g, 1, w.now));
    dlv_lane_count(w.lane, &c);
    assert_int_equal(c.slots, 4);
    world_end(&w);
}

static void test_new_epoch(void **state)
{
    struct world w;
    struct dlv_lane_counts c;
    (void)state;
    world_open(&w, 4);
    (void)job_send(&w, 0, 5);
    turn(&w);
    assert_int_equal(w.n_conns, 1);
    dlv_lane_gate_epoch(w.lane, 0, ++w.epoch, w.now);
    dlv_lane_count(w.lane, &c);
    assert_int_equal(c.slots, 1); /* what is open, no more */
    for (int i = 0; i < 3; i++)
        (void)job_send(&w, 0, 5);
    turn(&w);
    assert_int_equal(w.opened, 0);
    assert_true(dlv_lane_gate_due(w.lane, 0, (pr_mono){w.now.ms + 3}));
    ask_gate(&w);
    assert_true(w.full);
    assert_int_equal(w.wants[0].open, 1);
    grant(&w, 4);
    assert_int_equal(w.n_conns, 4);
    world_end(&w);
}

static void test_a_new_gate_hears_at_once_that_its_first_rate_is_kept(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 1);
    (void)job_send(&w, 0, 5);
    turn(&w);
    dlv_lane_gate_epoch(w.lane, 0, ++w.epoch, w.now);
    ask_gate(&w);
    grant_limited(&w, 1, 1, 1000);
    assert_true(dlv_lane_gate_due(w.lane, 0, (pr_mono){w.now.ms + 3}));
    world_end(&w);
}

static uint32_t by_first(struct pr_slice destination, uint32_t n)
{
    return (uint32_t)(destination.ptr[0] - 'a') % n;
}

/* Each destination has the gate of its shard: a request lists only its own, a grant reaches only its own, the lease of one
 * says nothing of another's, and a new leader of one shard leaves the other's slots alone. */
static void test_gates_of_shards(void **state)
{
    static const struct pr_slice names[] = {PR_SLICE_LIT("a.example"), PR_SLICE_LIT("b.example")};
    struct world w;
    uint64_t epoch, t_seq[2];
    struct dlv_lane_counts c;
    (void)state;
    world_begin(&w);
    dlv_lane_gates(w.lane, 2, by_first);
    assert_true(dlv_lane_shard(w.lane, 0, 5, true, w.now));
    for (uint32_t i = 0; i < 2; i++)
        dlv_lane_demand(w.lane, 0, 5, names[i], POOL, 10, 1, w.now);
    turn(&w);
    dlv_lane_gate_epoch(w.lane, 0, 5, w.now);
    dlv_lane_gate_epoch(w.lane, 1, 9, w.now);
    for (uint32_t i = 0; i < 2; i++) {
        assert_true(dlv_lane_gate_due(w.lane, i, (pr_mono){w.now.ms + 3}));
        assert_int_equal(dlv_lane_gate_request(w.lane, i, w.wants, 64, &epoch, &t_seq[i], &w.full, w.now), 1);
        assert_int_equal(epoch, i == 0 ? 5 : 9);
        assert_true(pr_slice_eq(w.wants[0].destination, names[i]));
    }
    for (uint32_t i = 0; i < 2; i++) {
        struct dlv_grant g[2] = {{names[0], POOL, 100, 2, 10, 10, 0, 0, 0, false, false, MAIL_STANDING_ALONE, {0}, {0}},
                                 {names[1], POOL, 100, 2, 10, 10, 0, 0, 0, false, false, MAIL_STANDING_ALONE, {0}, {0}}};
        assert_true(dlv_lane_gate_grant(w.lane, i, i == 0 ? 5 : 9, t_seq[i], 30000, g, 2, w.now));
        dlv_lane_count(w.lane, &c);
        assert_int_equal(c.slots, 2 * (i + 1));
    }
    turn(&w);
    dlv_lane_gate_epoch(w.lane, 1, 10, w.now);
    dlv_lane_count(w.lane, &c);
    assert_int_equal(c.slots, 2); /* of the first; nothing is open at the second */
    assert_true(dlv_lane_gate_due(w.lane, 1, (pr_mono){w.now.ms + 3}));
    assert_false(dlv_lane_gate_due(w.lane, 0, (pr_mono){w.now.ms + 3}));
    dlv_lane_gate_lost(w.lane, 1);
    assert_false(dlv_lane_gate_due(w.lane, 1, (pr_mono){w.now.ms + 5000}));
    world_end(&w);
}

static void test_unanswered_requests_become_full(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 4);
    renew(&w);
    assert_false(w.full);
    for (int i = 0; i < 5 && !w.full; i++) {
        pass(&w, 1000);
        ask_gate(&w);
    }
    assert_true(w.full);
    world_end(&w);
}

static void test_feedback_counts_once(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 4);
    renew(&w);
    for (int i = 0; i < 3; i++)
        finish_with(&w, DLV_SITE_OK);
    finish_with(&w, DLV_SITE_FAILED);
    assert_true(dlv_lane_gate_due(w.lane, 0, (pr_mono){w.now.ms + 3})); /* a failure is news */
    w.now.ms += 3;
    ask_gate(&w);
    assert_int_equal(w.wants[0].ok, 3);
    assert_int_equal(w.wants[0].site_failures, 1);
    assert_int_equal(w.wants[0].last_error.len, 8);
    uint64_t first = w.t_seq;
    finish_with(&w, DLV_SITE_FAILED);
    finish_with(&w, DLV_SITE_UNTOUCHED);
    w.now.ms += 3;
    ask_gate(&w); /* while the first is unanswered nothing is said of it again */
    assert_int_equal(w.n_wants == 0 ? 0 : w.wants[0].ok + w.wants[0].site_failures, 0);
    w.t_seq = first;
    grant(&w, 4);
    pass(&w, 1000);
    ask_gate(&w);
    assert_int_equal(w.wants[0].ok, 0);
    assert_int_equal(w.wants[0].site_failures, 1);
    grant(&w, 4);
    world_end(&w);
}

static bool asks_soon(struct world *w) { return dlv_lane_gate_due(w->lane, 0, pr_mono_add(w->now, 3)); }

static const struct dlv_want *want_for(const struct world *w, struct pr_slice destination)
{
    for (size_t i = 0; i < w->n_wants; i++)
        if (pr_slice_eq(w->wants[i].destination, destination))
            return &w->wants[i];
    return NULL;
}

/* In a mailing to many domains a request leaves every few milliseconds. They must not all repeat each step of each domain. */
static void test_small_changes_wait_for_the_period(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 100);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 50, 1, w.now);
    finish_with(&w, DLV_SITE_OK);
    for (unsigned i = 1; i <= 10; i++) {
        char name[32];
        (void)snprintf(name, sizeof name, "d%u.example", i);
        w.now.ms += 100;
        dlv_lane_demand(w.lane, 0, 5, pr_slice_str(name), POOL, 1, 1, w.now);
        turn(&w);
        renew(&w);
        assert_non_null(want_for(&w, pr_slice_str(name)));
        assert_int_equal(want_for(&w, DEST) != NULL, i == 10); /* other requests do not put the period off */
    }
    assert_int_equal(want_for(&w, DEST)->ok, 1);
    assert_int_equal(want_for(&w, DEST)->open, 1);
    world_end(&w);
}

static void test_a_request_after_a_pause_replaces_the_periodic_one(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 100);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 50, 1, w.now);
    finish_with(&w, DLV_SITE_OK);
    w.now.ms += 500;
    renew(&w);
    assert_int_equal(want_for(&w, DEST)->ok, 1);
    assert_false(dlv_lane_gate_due(w.lane, 0, pr_mono_add(w.now, 999)));
    world_end(&w);
}

static void test_urgent_change_overtakes_a_small_one(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 100);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 50, 1, w.now);
    finish_with(&w, DLV_SITE_OK);
    assert_false(asks_soon(&w));
    finish_with(&w, DLV_SITE_FAILED);
    assert_true(asks_soon(&w));
    ask_gate(&w);
    assert_int_equal(want_for(&w, DEST)->ok, 1);
    assert_int_equal(want_for(&w, DEST)->site_failures, 1);
    world_end(&w);
}

static void test_successes_are_told_at_once_while_slots_grow(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 1);
    for (uint32_t slots = 1; slots <= 4; slots++) {
        struct dlv_job *jobs[4];
        assert_false(asks_soon(&w));
        for (uint32_t i = 0; i < slots; i++)
            jobs[i] = job_send(&w, 0, 5);
        turn(&w);
        assert_true(asks_soon(&w));
        ask_gate(&w);
        assert_int_equal(w.wants[0].accepted, slots);
        grant(&w, slots);
        assert_false(asks_soon(&w));
        for (uint32_t i = 0; i < slots; i++)
            job_finish(&w, jobs[i]);
        turn(&w);
        assert_true(asks_soon(&w));
        ask_gate(&w);
        assert_int_equal(w.wants[0].ok, slots);
        grant(&w, PR_MIN(slots + 1, 4u));
    }
    for (int i = 0; i < 20; i++)
        finish_with(&w, DLV_SITE_OK);
    assert_false(asks_soon(&w)); /* the limit is reached: no request for each few messages */
    world_end(&w);
}

/* After several failures in a row, the lane waits for the gate's answer before it goes on. */
static void test_failures_in_a_row(void **state)
{
    struct world w;
    struct dlv_lane_action a;
    (void)state;
    world_open(&w, 8);
    for (int i = 0; i < 6; i++)
        (void)job_send(&w, 0, 5);
    for (int i = 0; i < 6; i++) {
        struct dlv_conn conn;
        unsigned opens = 0;
        if (!dlv_lane_next(w.lane, &a, w.now))
            break;
        assert_int_equal(a.type, DLV_LANE_OPEN);
        dlv_lane_open(w.lane, &conn, a.dest, w.now);
        struct dlv_job *job = dlv_lane_failed(w.lane, &conn, w.now);
        dlv_lane_done(w.lane, job, DLV_SITE_FAILED, PR_SLICE_LIT("refused"));
        dlv_lane_closed(w.lane, &conn, w.now);
        opens++;
        assert_true(opens == 1);
    }
    struct dlv_lane_counts c;
    dlv_lane_count(w.lane, &c);
    assert_int_equal(c.done, 3);
    assert_int_equal(c.ready, 3);
    ask_gate(&w);
    assert_int_equal(w.wants[0].site_failures, 3);
    assert_false(dlv_lane_next(w.lane, &a, w.now));
    struct dlv_grant g = {.destination = DEST, .pool = POOL, .seq = ++w.next_seq, .slots = 8};
    assert_true(dlv_lane_gate_grant(w.lane, 0, w.epoch, w.t_seq, 30000, &g, 1, w.now));
    assert_true(dlv_lane_next(w.lane, &a, w.now)); /* heard: on it goes */
    struct dlv_conn conn;
    dlv_lane_open(w.lane, &conn, a.dest, w.now);
    dlv_lane_closed(w.lane, &conn, w.now);
    world_end(&w);
}

static void test_no_slots_no_jobs(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 2);
    for (int i = 0; i < 3; i++)
        (void)job_send(&w, 0, 5);
    turn(&w);
    ask_gate(&w);
    grant(&w, 0);
    struct dlv_job *back = dlv_lane_next_return(w.lane);
    assert_non_null(back);
    assert_int_equal(back->reason, DLV_RETURN_NO_SLOT);
    pr_free(back);
    assert_null(dlv_lane_next_return(w.lane));
    world_end(&w);
}

static uint32_t wants_now(struct world *w)
{
    return dlv_gate_wants(w->lane, dlv_dest_find(w->lane, DEST, POOL));
}

static void test_job_behind_a_slow_one_wants_its_own_connection(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 1);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 0, 1, w.now);
    (void)job_send(&w, 0, 5);
    (void)job_send(&w, 0, 5);
    turn(&w);
    pass(&w, SLOW_MS - 1);
    assert_int_equal(wants_now(&w), 2);
    pass(&w, 1);
    assert_int_equal(wants_now(&w), 4);
    world_end(&w);
}

static void test_single_job_asks_for_more_of_a_rate_that_is_used_up(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 1);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 0, 1, w.now);
    grant_limited(&w, 1, 1, 3600 * 1000);
    finish_with(&w, DLV_SITE_OK);
    ask_gate(&w);
    assert_int_equal(w.wants[0].wants, 1);
    struct dlv_job *job = job_send(&w, 0, 5);
    turn(&w);
    assert_true(dlv_lane_gate_due(w.lane, 0, pr_mono_add(w.now, GATE_GAP_MS)));
    ask_gate(&w);
    assert_int_equal(w.wants[0].wants, 2);
    grant_limited(&w, 1, 3600, 3600 * 1000);
    pass(&w, 1000);
    assert_int_equal(job->phase, DLV_PHASE_STARTED);
    assert_int_equal(wants_now(&w), 1);
    world_end(&w);
}

static void test_idle_connection_gives_way_to_other_sources(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 1);
    struct dlv_job *job = job_send(&w, 0, 5);
    turn(&w);
    job_finish(&w, job);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 0, 1, w.now);
    pass(&w, 100);
    assert_int_equal(wants_now(&w), 1);
    ask_gate(&w);
    struct dlv_grant g = {.destination = DEST, .pool = POOL, .seq = ++w.next_seq, .slots = 1, .idle_ms = 1};
    assert_true(dlv_lane_gate_grant(w.lane, 0, w.epoch, w.t_seq, 30000, &g, 1, w.now));
    turn(&w);
    assert_int_equal(wants_now(&w), 0);
    world_end(&w);
}

static void test_rate(void **state)
{
    struct world w;
    unsigned started = 0;
    (void)state;
    world_begin(&w);
    dlv_lane_gate_epoch(w.lane, 0, w.epoch, w.now);
    (void)dlv_lane_shard(w.lane, 0, 5, true, w.now);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 1000, 1, w.now);
    turn(&w);
    ask_gate(&w);
    grant_limited(&w, 50, 10, 1000);
    struct dlv_credit credit;
    assert_true(dlv_lane_next_credit(w.lane, &credit));
    assert_in_range(credit.jobs_allowed, 1, 15); /* no more than go within a second or so */
    for (int i = 0; i < 60; i++)
        (void)job_send(&w, 0, 5);
    for (int i = 0; i < 50; i++) {
        (void)dlv_lane_shard(w.lane, 0, 5, true, w.now);
        pass(&w, 100);
        if (i % 10 == 9)
            renew(&w);
        started = 0;
        for (struct dlv_job *j = dlv_lane_shard_next(w.lane, 0, NULL); j != NULL; j = dlv_lane_shard_next(w.lane, 0, j))
            started += j->phase == DLV_PHASE_STARTED;
        assert_true(started <= (unsigned)i + 3);
    }
    assert_in_range(started, 48, 51);
    world_end(&w);
}

/* --- credit --- */

static void random_event(struct world *w, struct pr_rng *rng, uint64_t *term)
{
    struct dlv_job *job;
    switch (pr_rng_below(rng, 12)) {
    case 0:
    case 1:
    case 2:
        job = job_make(w, (uint32_t)pr_rng_below(rng, 2), *term - (pr_rng_below(rng, 10) == 0));
        if (job_arrives(w, job) != DLV_ADMIT_OK)
            pr_free(job);
        break;
    case 3:
    case 4:
    case 5:
        if (w->n_conns > 0) {
            struct dlv_conn *conn = w->conns[pr_rng_below(rng, w->n_conns)];
            for (uint32_t s = 0; s < 2; s++)
                for (job = dlv_lane_shard_next(w->lane, s, NULL); job != NULL; job = dlv_lane_shard_next(w->lane, s, job))
                    if (job->conn == conn) {
                        job_finish(w, job);
                        return;
                    }
        }
        break;
    case 6:
        ask_gate(w);
        grant(w, (uint32_t)pr_rng_below(rng, 6));
        break;
    case 7:
        for (uint32_t s = 0; s < 2; s++)
            (void)dlv_lane_shard(w->lane, s, *term, pr_rng_below(rng, 5) != 0, w->now);
        break;
    case 8:
        *term += pr_rng_below(rng, 10) == 0;
        break;
    case 9:
        if (w->n_conns > 0)
            (void)dlv_lane_take(w->lane, w->conns[pr_rng_below(rng, w->n_conns)], w->now);
        break;
    case 10:
        job = dlv_lane_next_result(w->lane, w->now);
        if (job != NULL && pr_rng_below(rng, 2) == 0) {
            assert_ptr_equal(dlv_lane_ack(w->lane, job->shard, &job->ref), job);
            pr_free(job);
        }
        break;
    default:
        pass(w, pr_rng_below(rng, 3000));
        break;
    }
}

static void test_whatever_happens(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct world w;
        struct pr_rng rng;
        uint64_t term = 5;
        pr_rng_init(&rng, seed);
        world_open(&w, 3);
        for (int i = 0; i < 2000; i++) {
            struct dlv_lane_counts c;
            struct dlv_job *job;
            size_t before = w.n_conns;
            random_event(&w, &rng, &term);
            turn(&w);
            dlv_lane_count(w.lane, &c);
            if (w.n_conns > before && w.n_conns > c.slots)
                fail_msg("seed %d step %d: opened beyond the slots", (int)seed, i);
            assert_int_equal(c.jobs, c.ready + c.started + c.done);
            assert_int_equal(c.connections, w.n_conns);
            while ((job = dlv_lane_next_return(w.lane)) != NULL)
                pr_free(job);
        }
        world_end(&w);
    }
}

static bool has_source(void *data, struct pr_slice pool)
{
    assert_true(pr_slice_eq(pool, POOL));
    return *(const bool *)data;
}

/* The machine loses the address that mail leaves from, and gets it again. */
static void test_source_comes_and_goes(void **state)
{
    struct world w;
    bool there = true;
    (void)state;
    world_open(&w, 3);
    dlv_lane_sources(w.lane, has_source, &there);
    struct dlv_job *running = job_send(&w, 0, 5);
    turn(&w);
    assert_int_equal(running->phase, DLV_PHASE_STARTED);
    there = false;
    dlv_lane_sources(w.lane, has_source, &there);
    turn(&w);
    /* Running jobs may end, new ones are returned, and nothing more is asked for, although the shard has more. */
    assert_int_equal(w.aborts, 0);
    struct dlv_job *late = job_send(&w, 0, 5);
    turn(&w);
    assert_ptr_equal(dlv_lane_next_return(w.lane), late);
    pr_free(late);
    job_finish(&w, running);
    dlv_lane_demand(w.lane, 0, 5, DEST, POOL, 50, 1, w.now);
    pass(&w, 1000);
    ask_gate(&w);
    assert_true(w.n_wants == 1 && w.wants[0].wants == 0 && w.n_conns == 0);
    there = true;
    dlv_lane_sources(w.lane, has_source, &there);
    turn(&w);
    ask_gate(&w);
    assert_true(w.n_wants == 1 && w.wants[0].wants >= 50);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_deadline_counts_from_sending),
        cmocka_unit_test(test_a_lane_leaves_when_the_gate_has_its_slots),
        cmocka_unit_test(test_a_lane_waits_for_a_hand_over_but_not_for_a_lost_node),
        cmocka_unit_test(test_end_of_the_lease),
        cmocka_unit_test(test_shrink_is_acknowledged_when_it_is_true),
        cmocka_unit_test(test_old_grants_are_ignored),
        cmocka_unit_test(test_a_new_gate_hears_at_once_that_its_first_rate_is_kept),
        cmocka_unit_test(test_new_epoch), cmocka_unit_test(test_gates_of_shards),
        cmocka_unit_test(test_unanswered_requests_become_full),
        cmocka_unit_test(test_feedback_counts_once),
        cmocka_unit_test(test_small_changes_wait_for_the_period),
        cmocka_unit_test(test_a_request_after_a_pause_replaces_the_periodic_one),
        cmocka_unit_test(test_urgent_change_overtakes_a_small_one),
        cmocka_unit_test(test_successes_are_told_at_once_while_slots_grow),
        cmocka_unit_test(test_failures_in_a_row),
        cmocka_unit_test(test_no_slots_no_jobs),
        cmocka_unit_test(test_job_behind_a_slow_one_wants_its_own_connection),
        cmocka_unit_test(test_single_job_asks_for_more_of_a_rate_that_is_used_up),
        cmocka_unit_test(test_idle_connection_gives_way_to_other_sources),
        cmocka_unit_test(test_rate),
        cmocka_unit_test(test_source_comes_and_goes),
        cmocka_unit_test(test_whatever_happens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
