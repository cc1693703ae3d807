/* Connections of one destination that may not carry the same mail; and the lane's own limit of connections. */
#include "lane_world.h"

#include <stdio.h>

/* In this test, the group contains the way of a job. */
static uint64_t way_of(void *data, const struct dlv_job *job)
{
    return job->ref.group + (data == NULL ? 0 : *(uint64_t *)data);
}

static struct dlv_job *send_by(struct world *w, uint32_t way)
{
    struct dlv_job *job = job_make(w, 0, 5);
    job->ref.group = way;
    assert_int_equal(job_arrives(w, job), DLV_ADMIT_OK);
    return job;
}

static void open_with_ways(struct world *w, uint32_t slots)
{
    world_open(w, slots);
    assert_null(dlv_lane_ways(w->lane, way_of, NULL));
}

static void test_each_way_has_its_own(void **state)
{
    struct world w;
    (void)state;
    open_with_ways(&w, 3);
    struct dlv_job *a = send_by(&w, 1), *b = send_by(&w, 2), *more = send_by(&w, 1);
    turn(&w);
    assert_int_equal(w.n_conns, 3);
    struct dlv_conn *of_a = a->conn, *of_b = b->conn;
    job_finish(&w, a);
    job_finish(&w, b);
    job_finish(&w, more);
    for (int i = 0; i < 4; i++) {
        struct dlv_job *next = send_by(&w, 2);
        turn(&w);
        assert_ptr_equal(next->conn, of_b);
        assert_ptr_not_equal(next->conn, of_a);
        job_finish(&w, next);
    }
    assert_int_equal(w.n_conns, 3);
    world_end(&w);
}

/* Only one connection is allowed. An idle one is closed at once for the other way, a busy one after some time, so both
 * ways make progress. */
static void test_one_slot_for_two_ways(void **state)
{
    struct world w;
    unsigned done[3] = {0}, opened = 0;
    (void)state;
    open_with_ways(&w, 1);
    struct dlv_job *first = send_by(&w, 1);
    turn(&w);
    job_finish(&w, first);
    struct dlv_job *other = send_by(&w, 2);
    turn(&w);
    assert_non_null(other->conn);
    assert_int_equal(w.n_conns, 1);
    job_finish(&w, other);
    struct dlv_job *waiting[3] = {NULL, send_by(&w, 1), send_by(&w, 2)};
    for (int i = 0; i < 200; i++) {
        renew(&w);
        pass(&w, 100);
        opened += w.opened;
        for (uint32_t way = 1; way <= 2; way++)
            if (waiting[way]->phase == DLV_PHASE_STARTED) {
                struct dlv_job *job = waiting[way];
                waiting[way] = send_by(&w, way); /* there is always another one */
                done[way]++;
                job_finish(&w, job);
                turn(&w);
                opened += w.opened;
            }
        (void)dlv_lane_shard(w.lane, 0, 5, true, w.now);
        assert_in_range(w.n_conns, 0, 1);
    }
    assert_in_range(done[1], 50, 150);
    assert_in_range(done[2], 50, 150);
    assert_in_range(opened, 4, 40); /* not one for each message */
    world_end(&w);
}

/* After a reload, old connections take no further jobs, and their present job continues. */
static void test_other_settings(void **state)
{
    struct world w;
    uint64_t by = 0;
    (void)state;
    open_with_ways(&w, 2);
    struct dlv_job *running = send_by(&w, 1);
    turn(&w);
    struct dlv_conn *old = running->conn;
    assert_null(dlv_lane_ways(w.lane, way_of, &by)); /* nothing has changed */
    job_finish(&w, running);
    running = send_by(&w, 1);
    turn(&w);
    assert_ptr_equal(running->conn, old);
    struct dlv_job *waits = send_by(&w, 1);
    by = 10;
    assert_ptr_equal(dlv_lane_ways(w.lane, way_of, &by), &by);
    turn(&w);
    assert_int_equal(running->phase, DLV_PHASE_STARTED);
    assert_non_null(waits->conn);
    assert_ptr_not_equal(waits->conn, old);
    job_finish(&w, running);
    struct dlv_job *late = send_by(&w, 1);
    turn(&w);
    assert_non_null(late->conn);
    assert_int_equal(w.opened, 1);
    /* If its connection breaks, the job does not go to another old connection either. */
    assert_true(dlv_lane_requeue(w.lane, waits, true, w.now));
    turn(&w);
    assert_null(waits->conn);
    world_end(&w);
}

static void test_limited_connection(void **state)
{
    struct world w;
    (void)state;
    open_with_ways(&w, 1);
    struct dlv_job *first = send_by(&w, 1);
    turn(&w);
    dlv_lane_limit(first->conn, 1500);
    pass(&w, 1000);
    job_finish(&w, first);
    struct dlv_job *second = send_by(&w, 1);
    turn(&w);
    assert_non_null(second->conn);
    assert_int_equal(w.opened, 0);
    pass(&w, 1000);
    job_finish(&w, second);
    struct dlv_job *third = send_by(&w, 1);
    turn(&w);
    assert_non_null(third->conn);
    assert_int_equal(w.opened, 1);
    world_end(&w);
}

/* A connection that cannot be opened counts against a job of its own way. */
static void test_who_pays(void **state)
{
    struct world w;
    struct dlv_lane_action a;
    (void)state;
    open_with_ways(&w, 1);
    struct dlv_job *one = send_by(&w, 1), *two = send_by(&w, 2);
    assert_true(dlv_lane_next(w.lane, &a, w.now));
    assert_int_equal(a.type, DLV_LANE_OPEN);
    assert_ptr_equal(dlv_dest_peek(a.dest), one);
    struct dlv_conn *conn = pr_new(struct dlv_conn);
    dlv_lane_open(w.lane, conn, a.dest, w.now);
    assert_ptr_equal(dlv_lane_failed(w.lane, conn, w.now), one);
    assert_null(dlv_lane_failed(w.lane, conn, w.now));
    dlv_lane_closed(w.lane, conn, w.now);
    pr_free(conn);
    assert_int_equal(two->phase, DLV_PHASE_READY);
    job_finish(&w, one);
    turn(&w);
    assert_non_null(two->conn);
    world_end(&w);
}

static size_t n_placed(const struct world *w)
{
    size_t n = 0;
    for (size_t i = 0; i < w->n_conns; i++)
        n += w->conns[i]->placed;
    return n;
}

/* More destinations than the lane may have connections: the connections that were idle longest are closed, and every
 * destination gets its turn. */
static void test_crowd(void **state)
{
    enum { DESTS = 300 };
    struct world w;
    struct dlv_job *jobs[DESTS];
    unsigned done = 0;
    (void)state;
    open_with_ways(&w, 0);
    w.o.connections_max = 5;
    dlv_lane_configure(w.lane, &w.o);
    for (unsigned i = 0; i < DESTS; i++) {
        char name[24];
        (void)snprintf(name, sizeof name, "d%u.example", i);
        struct pr_slice d = pr_slice_str(name);
        dlv_lane_demand(w.lane, 0, 5, d, POOL, 1, 1, w.now);
        struct dlv_grant g = {.destination = d, .pool = POOL, .seq = ++w.next_seq, .slots = 2, .mails_per_connection = 100,
                              .rcpts_per_mail = 100};
        ask_gate(&w);
        assert_true(dlv_lane_gate_grant(w.lane, 0, w.epoch, w.t_seq, 30000, &g, 1, w.now));
        jobs[i] = job_make(&w, 0, 5);
        assert_int_equal(dlv_lane_add(w.lane, jobs[i], d, POOL, w.now), DLV_ADMIT_OK);
    }
    turn(&w);
    assert_int_equal(n_placed(&w), 5);
    /* No time passes: nobody waits for a tick or for a connection to be idle for long. */
    for (unsigned rounds = 0; done < DESTS && rounds < 2 * DESTS; rounds++) {
        for (unsigned i = 0; i < DESTS; i++)
            if (jobs[i] != NULL && jobs[i]->phase == DLV_PHASE_STARTED) {
                job_finish(&w, jobs[i]);
                jobs[i] = NULL;
                done++;
            }
        turn(&w);
        assert_in_range(n_placed(&w), 1, 5);
        assert_in_range(w.n_conns, 1, 2 * 5); /* as many again may be ready and wait */
    }
    assert_int_equal(done, DESTS);
    world_end(&w);
}

/* Sends a message to a domain, and says whether its connection stays open afterwards. */
static bool stays_open(struct world *w, const char *domain, uint32_t backlog)
{
    struct dlv_grant g = {.destination = pr_slice_str(domain), .pool = POOL, .seq = ++w->next_seq, .slots = 1};
    dlv_lane_demand(w->lane, 0, 5, g.destination, POOL, backlog, 1, w->now);
    ask_gate(w);
    assert_true(dlv_lane_gate_grant(w->lane, 0, w->epoch, w->t_seq, 30000, &g, 1, w->now));
    struct dlv_job *job = job_make(w, 0, 5);
    assert_int_equal(dlv_lane_add(w->lane, job, g.destination, POOL, w->now), DLV_ADMIT_OK);
    turn(w);
    assert_int_equal(job->phase, DLV_PHASE_STARTED);
    struct dlv_conn *conn = job->conn;
    bool stays = !dlv_lane_is_last(w->lane, job, w->now);
    job_finish(w, job);
    if (!stays)
        conn_gone(w, conn);
    return stays;
}

static void test_only_mail_ends_its_connection_while_places_are_scarce(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 0);
    w.o.connections_max = 2;
    dlv_lane_configure(w.lane, &w.o);
    assert_true(stays_open(&w, "a.example", 1));
    assert_true(stays_open(&w, "b.example", 1));
    assert_false(stays_open(&w, "c.example", 1));
    assert_false(stays_open(&w, "d.example", 1));
    assert_true(stays_open(&w, "d.example", 1));
    assert_true(stays_open(&w, "more-waits.example", 2));
    pass(&w, w.o.idle_ms);
    assert_true(stays_open(&w, "e.example", 1));
    world_end(&w);
}

static void give_slots(struct world *w, struct pr_slice dest, uint32_t slots)
{
    struct dlv_grant g = {.destination = dest, .pool = POOL, .seq = ++w->next_seq, .slots = slots, .mails_per_connection = 100,
                          .rcpts_per_mail = 100};
    dlv_lane_demand(w->lane, 0, 5, dest, POOL, 50, 1, w->now);
    ask_gate(w);
    assert_true(dlv_lane_gate_grant(w->lane, 0, w->epoch, w->t_seq, 30000, &g, 1, w->now));
}

/* Many hosts that never answer do not hold up the one that does. Each destination keeps to its slots, and after a while it
 * opens no more connections to silent hosts. */
static void test_silent_hosts(void **state)
{
    enum { DESTS = 100, SLOTS = 3, JOBS = 2 };
    struct world w;
    struct dlv_lane_action a;
    struct dlv_conn *silent[DESTS * SLOTS];
    size_t n = 0;
    (void)state;
    world_open(&w, 1);
    w.o.connections_max = 1;
    dlv_lane_configure(w.lane, &w.o);
    for (unsigned i = 0; i < DESTS; i++) {
        char name[24];
        (void)snprintf(name, sizeof name, "s%u.example", i);
        give_slots(&w, pr_slice_str(name), SLOTS);
        for (unsigned k = 0; k < JOBS; k++)
            assert_int_equal(dlv_lane_add(w.lane, job_make(&w, 0, 5), pr_slice_str(name), POOL, w.now), DLV_ADMIT_OK);
    }
    while (dlv_lane_next(w.lane, &a, w.now)) {
        assert_int_equal(a.type, DLV_LANE_OPEN);
        assert_true(n < PR_ARRAY_LEN(silent));
        silent[n] = pr_new(struct dlv_conn);
        dlv_lane_open(w.lane, silent[n++], a.dest, w.now);
    }
    assert_int_equal(n, DESTS * JOBS);
    struct dlv_job *good = job_send(&w, 0, 5);
    turn(&w);
    assert_int_equal(good->phase, DLV_PHASE_STARTED);
    pass(&w, 1000);
    assert_int_equal(dlv_lane_add(w.lane, job_make(&w, 0, 5), PR_SLICE_LIT("s0.example"), POOL, w.now), DLV_ADMIT_OK);
    turn(&w);
    assert_int_equal(w.opened, 0);
    while (n > 0) {
        dlv_lane_closed(w.lane, silent[--n], w.now);
        pr_free(silent[n]);
    }
    world_end(&w);
}

/* More silent hosts than connections may wait: after ten seconds their places go to others, one for each that needs one. */
static void test_more_silent_hosts_than_places(void **state)
{
    enum { PLACES = 20, LATE = 3 };
    struct world w;
    struct dlv_lane_action a;
    struct dlv_conn *silent[PLACES];
    size_t n = 0, ended = 0;
    (void)state;
    world_open(&w, 1);
    w.o.openings_max = PLACES;
    dlv_lane_configure(w.lane, &w.o);
    for (unsigned i = 0; i < PLACES + LATE; i++) {
        char name[24];
        (void)snprintf(name, sizeof name, "s%u.example", i);
        give_slots(&w, pr_slice_str(name), 1);
        assert_int_equal(dlv_lane_add(w.lane, job_make(&w, 0, 5), pr_slice_str(name), POOL, w.now), DLV_ADMIT_OK);
    }
    while (dlv_lane_next(w.lane, &a, w.now)) {
        assert_int_equal(a.type, DLV_LANE_OPEN);
        assert_true(n < PLACES);
        silent[n] = pr_new(struct dlv_conn);
        dlv_lane_open(w.lane, silent[n++], a.dest, w.now);
    }
    assert_int_equal(n, PLACES);
    struct dlv_lane_counts counts;
    dlv_lane_count(w.lane, &counts);
    assert_int_equal(counts.waiting, LATE);
    w.now.ms += 9000;
    assert_false(dlv_lane_next(w.lane, &a, w.now));
    w.now.ms += 1000;
    while (dlv_lane_next(w.lane, &a, w.now)) {
        if (a.type == DLV_LANE_OPEN) {
            silent[ended - 1] = pr_new(struct dlv_conn);
            dlv_lane_open(w.lane, silent[ended - 1], a.dest, w.now);
            continue;
        }
        assert_int_equal(a.type, DLV_LANE_ABORT);
        assert_true(ended < LATE);
        assert_ptr_equal(a.conn, silent[ended]); /* the one that has waited longest */
        dlv_lane_done(w.lane, dlv_lane_failed(w.lane, a.conn, w.now), DLV_SITE_FAILED, PR_SLICE_LIT("timed out"));
        dlv_lane_closed(w.lane, a.conn, w.now);
        pr_free(a.conn);
        ended++;
    }
    assert_int_equal(ended, LATE);
    while (n > 0) {
        dlv_lane_closed(w.lane, silent[--n], w.now);
        pr_free(silent[n]);
    }
    world_end(&w);
}

/* A mailing to many domains: each turn opens a few connections, and the lane asks for the next turn at once. */
static void test_opens_of_one_turn(void **state)
{
    enum { PER_TURN = 4, DOMAINS = 10 };
    struct world w;
    struct dlv_lane_action a;
    struct dlv_conn conns[DOMAINS];
    size_t n = 0;
    (void)state;
    world_open(&w, 1);
    w.o.opens_per_turn = PER_TURN;
    dlv_lane_configure(w.lane, &w.o);
    for (unsigned i = 0; i < DOMAINS; i++) {
        char name[24];
        (void)snprintf(name, sizeof name, "d%u.example", i);
        give_slots(&w, pr_slice_str(name), 1);
        assert_int_equal(dlv_lane_add(w.lane, job_make(&w, 0, 5), pr_slice_str(name), POOL, w.now), DLV_ADMIT_OK);
    }
    for (size_t turn = 1; n < DOMAINS; turn++) {
        while (dlv_lane_next(w.lane, &a, w.now)) {
            assert_true(a.type == DLV_LANE_OPEN && n < DOMAINS);
            dlv_lane_open(w.lane, &conns[n++], a.dest, w.now);
        }
        assert_int_equal(n, PR_MIN(turn * PER_TURN, (size_t)DOMAINS));
        assert_true(n == DOMAINS || dlv_lane_deadline(w.lane).ms == 0);
    }
    assert_true(dlv_lane_deadline(w.lane).ms > 0);
    while (n > 0)
        dlv_lane_closed(w.lane, &conns[--n], w.now);
    world_end(&w);
}

static struct dlv_job *job_for(struct world *w, const char *domain)
{
    struct dlv_job *job = job_make(w, 0, 5);
    give_slots(w, pr_slice_str(domain), 1);
    assert_int_equal(dlv_lane_add(w->lane, job, pr_slice_str(domain), POOL, w->now), DLV_ADMIT_OK);
    return job;
}

/* The content is asked for when a connection is ready, and again if it does not come. The connection keeps its place meanwhile. */
static void test_job_without_content(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 0);
    w.o.connections_max = 1;
    dlv_lane_configure(w.lane, &w.o);
    struct dlv_job *bare = job_for(&w, "a.example");
    dlv_lane_lacks(bare);
    turn(&w);
    assert_true(w.opened == 1 && w.fetches == 1 && bare->phase == DLV_PHASE_READY);
    assert_null(dlv_lane_take(w.lane, w.conns[0], w.now));
    pass(&w, 1000);
    assert_int_equal(w.fetches, 0);
    pass(&w, 1000);
    assert_int_equal(w.fetches, 1);
    dlv_lane_has(w.lane, bare);
    turn(&w);
    assert_int_equal(bare->phase, DLV_PHASE_STARTED);
    job_finish(&w, bare);

    bare = job_for(&w, "b.example");
    dlv_lane_lacks(bare);
    turn(&w);
    assert_true(w.quits == 1 && w.fetches == 1);
    struct dlv_job *other = job_for(&w, "c.example");
    turn(&w);
    assert_true(w.quits == 0 && other->phase == DLV_PHASE_READY);
    pass(&w, 2000);
    assert_int_equal(other->phase, DLV_PHASE_STARTED); /* but not for long */
    job_finish(&w, other);
    world_end(&w);
}

static void test_connection_waits_for_content_where_none_is_kept(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 0);
    w.o.idle_ms = 0;
    dlv_lane_configure(w.lane, &w.o);
    struct dlv_job *bare = job_for(&w, "a.example");
    dlv_lane_lacks(bare);
    struct dlv_lane_action a;
    struct dlv_conn conn;
    assert_true(dlv_lane_next(w.lane, &a, w.now) && a.type == DLV_LANE_OPEN);
    dlv_lane_open(w.lane, &conn, a.dest, w.now);
    dlv_lane_ready(w.lane, &conn, w.now);
    assert_true(dlv_lane_next(w.lane, &a, w.now) && a.type == DLV_LANE_FETCH);
    assert_false(dlv_lane_next(w.lane, &a, w.now));
    dlv_lane_closed(w.lane, &conn, w.now);
    world_end(&w);
}

static void test_opens_nothing_while_behind(void **state)
{
    struct world w;
    struct dlv_lane_action a;
    struct dlv_conn conn;
    (void)state;
    world_open(&w, 1);
    dlv_lane_behind(w.lane, true);
    (void)job_for(&w, "d.example");
    assert_false(dlv_lane_next(w.lane, &a, w.now));
    dlv_lane_behind(w.lane, false);
    assert_true(dlv_lane_next(w.lane, &a, w.now) && a.type == DLV_LANE_OPEN);
    dlv_lane_open(w.lane, &conn, a.dest, w.now);
    dlv_lane_closed(w.lane, &conn, w.now);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_way_has_its_own), cmocka_unit_test(test_one_slot_for_two_ways), cmocka_unit_test(test_other_settings),
        cmocka_unit_test(test_limited_connection),   cmocka_unit_test(test_who_pays),              cmocka_unit_test(test_crowd),
        cmocka_unit_test(test_silent_hosts),         cmocka_unit_test(test_more_silent_hosts_than_places),
        cmocka_unit_test(test_opens_of_one_turn),    cmocka_unit_test(test_opens_nothing_while_behind),
        cmocka_unit_test(test_job_without_content),  cmocka_unit_test(test_connection_waits_for_content_where_none_is_kept),
        cmocka_unit_test(test_only_mail_ends_its_connection_while_places_are_scarce),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
