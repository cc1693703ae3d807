/* A real lane on a simulated processor that is too slow for its mail: one provider, and thousands of small hosts. */
#include <stdio.h>

#include "common/base/timerq.h"
#include "lane_world.h"

enum { TERM = 5, PROVIDER = 0, TAIL = 4000, SECOND_CAMPAIGN = 50, LOGIN = TAIL + SECOND_CAMPAIGN, HOSTS };
enum { PROVIDER_SLOTS = 40, MESSAGE_MS = 500, GREETING_MS = 600, HANDSHAKE_COST = 2, SESSION_MESSAGES = 30 };

struct host {
    char name[12];
    uint32_t backlog, delivered;
    uint64_t issued;
};

struct session {
    struct dlv_conn conn; /* first */
    struct pr_timer reply;
    struct dlv_job *job;
};

struct machine {
    struct world w;
    struct host hosts[HOSTS];
    struct pr_timerq replies;
    uint64_t cost_ms; /* of a message */
    uint64_t tail_ms; /* a small host takes up to so much longer for one */
    size_t most_jobs;
    pr_mono answers_from; /* the scheduler is busy until then */
};

static struct host *host_named(struct machine *m, struct pr_slice name)
{
    uint32_t i = 0;
    assert_int_equal(pr_parse_u32(name, HOSTS - 1, &i), 0);
    return &m->hosts[i];
}

static void demand(struct machine *m, unsigned host, uint32_t backlog, uint32_t mailing)
{
    struct host *h = &m->hosts[host];
    (void)snprintf(h->name, sizeof h->name, "%u", host);
    h->backlog = backlog;
    dlv_lane_demand(m->w.lane, 0, TERM, pr_slice_str(h->name), POOL, backlog, 1, m->w.now);
    dlv_lane_demand_marks(m->w.lane, 0, pr_slice_str(h->name), POOL, host == LOGIN, false, m->w.now);
    dlv_lane_demand_mailing(m->w.lane, pr_slice_str(h->name), POOL, mailing);
}

static void play_scheduler(struct machine *m)
{
    struct world *w = &m->w;
    dlv_lane_contact(w->lane, 0, TERM, w->now);
    if (w->now.ms < m->answers_from.ms)
        return;
    if (dlv_lane_gate_due(w->lane, 0, w->now)) {
        struct dlv_grant grants[PR_ARRAY_LEN(w->wants)];
        ask_gate(w);
        for (size_t i = 0; i < w->n_wants; i++)
            grants[i] = (struct dlv_grant){.destination = w->wants[i].destination,
                                           .pool = POOL,
                                           .seq = ++w->next_seq,
                                           .slots = PR_MIN(w->wants[i].wants, (uint32_t)PROVIDER_SLOTS)};
        assert_true(dlv_lane_gate_grant(w->lane, 0, w->epoch, w->t_seq, 30000, grants, w->n_wants, w->now));
    }
    for (struct dlv_credit c; dlv_lane_next_credit(w->lane, &c);) {
        struct host *h = host_named(m, c.destination);
        for (; h->issued < c.jobs_allowed && h->backlog > 0; h->issued++) {
            struct dlv_job *job = job_make(w, 0, TERM);
            job->urgent = h == &m->hosts[LOGIN];
            assert_int_equal(dlv_lane_add(w->lane, job, c.destination, POOL, w->now), DLV_ADMIT_OK);
            if (--h->backlog == 0)
                dlv_lane_demand(w->lane, 0, TERM, c.destination, POOL, 0, 1, w->now);
        }
    }
    for (struct dlv_job *job; (job = dlv_lane_next_result(w->lane, w->now)) != NULL;)
        pr_free(dlv_lane_ack(w->lane, 0, &job->ref));
}

static void hang_up(struct machine *m, struct session *s)
{
    pr_timerq_cancel(&m->replies, &s->reply);
    dlv_lane_closed(m->w.lane, &s->conn, m->w.now);
    pr_free(s);
}

static void hear(struct machine *m, struct session *s)
{
    if (s->job == NULL) {
        m->w.now.ms += HANDSHAKE_COST * m->cost_ms;
        dlv_lane_ready(m->w.lane, &s->conn, m->w.now);
        return;
    }
    host_named(m, dlv_dest_name(s->conn.dest))->delivered++;
    dlv_lane_done(m->w.lane, s->job, DLV_SITE_OK, PR_SLICE_LIT(""));
    dlv_lane_idle(m->w.lane, &s->conn, m->w.now);
    if (s->conn.state == DLV_CONN_CLOSING || (m->tail_ms > 0 && pr_hash_u64(++m->w.next_seq) % SESSION_MESSAGES == 0))
        hang_up(m, s);
}

static void perform(struct machine *m, const struct dlv_lane_action *a)
{
    struct session *s = a->type == DLV_LANE_OPEN ? pr_new(struct session) : (struct session *)a->conn;
    uint64_t spread = pr_hash_u64(++m->w.next_seq) % MESSAGE_MS;
    if (a->type == DLV_LANE_OPEN) {
        pr_timer_init(&s->reply);
        dlv_lane_open(m->w.lane, &s->conn, a->dest, m->w.now);
        pr_timerq_set(&m->replies, &s->reply, m->w.now.ms + GREETING_MS + spread);
    } else if (a->type == DLV_LANE_GIVE) {
        s->job = a->job;
        m->w.now.ms += m->cost_ms;
        const struct host *h = host_named(m, dlv_dest_name(s->conn.dest));
        spread += h > &m->hosts[PROVIDER] && h < &m->hosts[TAIL] ? m->tail_ms * spread / MESSAGE_MS : 0;
        pr_timerq_set(&m->replies, &s->reply, m->w.now.ms + MESSAGE_MS / 2 + spread);
    } else if (s->conn.jobs == 0) {
        hang_up(m, s);
    }
}

static void run(struct machine *m, uint64_t ms)
{
    struct world *w = &m->w;
    for (uint64_t end = w->now.ms + ms; w->now.ms < end;) {
        const pr_mono polled = {++w->now.ms};
        for (struct pr_timer *t; (t = pr_timerq_pop(&m->replies, polled.ms)) != NULL;)
            hear(m, pr_container_of(t, struct session, reply));
        dlv_lag_wake(dlv_lane_lag(w->lane), w->now);
        dlv_lag_sleep(dlv_lane_lag(w->lane), w->now, w->now);
        dlv_lane_tick(w->lane, w->now);
        for (struct dlv_lane_action a; dlv_lane_next(w->lane, &a, w->now);)
            perform(m, &a);
        play_scheduler(m);
    }
    struct dlv_lane_counts c;
    dlv_lane_count(w->lane, &c);
    m->most_jobs = PR_MAX(m->most_jobs, c.jobs);
}

static uint32_t delivered(const struct machine *m, unsigned first, unsigned end)
{
    uint32_t n = 0;
    for (unsigned i = first; i < end; i++)
        n += m->hosts[i].delivered;
    return n;
}

/* The provider is the last that the lane hears of. */
static struct machine *begin(uint64_t cost_ms)
{
    struct machine *m = pr_new(struct machine);
    m->cost_ms = cost_ms;
    world_begin(&m->w);
    pr_timerq_init(&m->replies, m->w.now.ms);
    assert_true(dlv_lane_shard(m->w.lane, 0, TERM, true, m->w.now));
    dlv_lane_gate_epoch(m->w.lane, 0, m->w.epoch, m->w.now);
    for (unsigned i = 1; i < TAIL; i++)
        demand(m, i, 1 + i % 7, 1);
    demand(m, PROVIDER, 1000000, 1);
    return m;
}

static void end(struct machine *m)
{
    dlv_lane_drain(m->w.lane);
    run(m, 10000 + m->tail_ms);
    world_end(&m->w);
    pr_free(m);
}

static void test_overload_delays_only_the_long_tail(void **state)
{
    (void)state;
    for (uint64_t cost_ms = 3; cost_ms <= 5; cost_ms++) {
        struct machine *m = begin(cost_ms);
        run(m, 15000);
        uint32_t provider = m->hosts[PROVIDER].delivered, tail = delivered(m, 1, TAIL);
        for (unsigned i = TAIL; i < LOGIN; i++)
            demand(m, i, 1, 2);
        demand(m, LOGIN, 1, 1);
        run(m, 3000);
        assert_int_equal(m->hosts[LOGIN].delivered, 1);
        run(m, 7000);
        assert_int_equal(delivered(m, TAIL, LOGIN), SECOND_CAMPAIGN);
        run(m, 20000);
        const uint64_t capacity = PROVIDER_SLOTS * 30000 / MESSAGE_MS;
        assert_in_range(m->hosts[PROVIDER].delivered - provider, capacity * 85 / 100, capacity);
        assert_in_range(delivered(m, 1, TAIL) - tail, (30000 / cost_ms - capacity) / 3, UINT32_MAX);
        assert_in_range(m->most_jobs, 1, 4000 / cost_ms);
        assert_true(dlv_lane_is_bottleneck(m->w.lane, m->w.now));
        end(m);
    }
}

/* As with ten million queued: no small host runs out of mail. */
static void test_a_tail_that_never_ends_takes_turns_beside_the_provider(void **state)
{
    (void)state;
    for (uint64_t cost_ms = 2; cost_ms <= 4; cost_ms++) {
        struct machine *m = begin(cost_ms);
        m->tail_ms = 1000;
        m->w.o.jobs_max = 32768;
        dlv_lane_configure(m->w.lane, &m->w.o);
        for (unsigned i = 1; i < TAIL; i++)
            demand(m, i, 100 + 20000 / (10 + i), 1);
        run(m, 30000);
        uint32_t provider = m->hosts[PROVIDER].delivered, tail = delivered(m, 1, TAIL), served = 0;
        for (unsigned i = TAIL; i < LOGIN; i++)
            demand(m, i, 1, 2);
        demand(m, LOGIN, 1, 1);
        run(m, 2500);
        assert_int_equal(m->hosts[LOGIN].delivered, 1);
        run(m, 57500);
        const uint64_t capacity = PROVIDER_SLOTS * 60000 / MESSAGE_MS;
        assert_int_equal(delivered(m, TAIL, LOGIN), SECOND_CAMPAIGN);
        assert_in_range(m->hosts[PROVIDER].delivered - provider, capacity * 85 / 100, capacity);
        assert_in_range(delivered(m, 1, TAIL) - tail, (60000 / cost_ms - capacity) / 3, UINT32_MAX);
        for (unsigned i = 1; i < TAIL; i++)
            served += m->hosts[i].delivered > 0;
        assert_in_range(served, 300, TAIL);
        end(m);
    }
}

static void test_a_quick_machine_holds_nothing_back(void **state)
{
    (void)state;
    struct machine *m = begin(0);
    run(m, 20000);
    for (unsigned i = 1; i < TAIL; i++)
        assert_int_equal(m->hosts[i].delivered, 1 + i % 7);
    run(m, 20000);
    assert_false(dlv_lane_is_bottleneck(m->w.lane, m->w.now));
    end(m);
}

static void test_a_lane_that_waits_for_its_scheduler_admits_no_more(void **state)
{
    (void)state;
    struct machine *m = begin(0);
    struct dlv_lane_counts c;
    m->answers_from = pr_mono_add(m->w.now, 3000);
    run(m, 2900);
    dlv_lane_count(m->w.lane, &c);
    assert_in_range(TAIL - c.waiting, 32, 200);
    run(m, 20000);
    for (unsigned i = 1; i < TAIL; i++)
        assert_int_equal(m->hosts[i].delivered, 1 + i % 7);
    end(m);
}

static void test_slow_hosts_with_much_mail_do_not_fill_the_lane(void **state)
{
    (void)state;
    struct machine *m = begin(0);
    m->tail_ms = 8000;
    m->w.o.jobs_max = 32768; /* as in the deliverer */
    dlv_lane_configure(m->w.lane, &m->w.o);
    for (unsigned i = 1; i < TAIL; i++)
        demand(m, i, 20 + i % 40, 1);
    run(m, 40000);
    uint32_t provider = m->hosts[PROVIDER].delivered, tail = delivered(m, 1, TAIL);
    demand(m, LOGIN, 1, 1);
    run(m, 3000);
    assert_int_equal(m->hosts[LOGIN].delivered, 1);
    run(m, 17000);
    assert_in_range(m->hosts[PROVIDER].delivered - provider, PROVIDER_SLOTS * 20000 / MESSAGE_MS * 85 / 100,
                    UINT32_MAX);
    assert_in_range(delivered(m, 1, TAIL) - tail, 1000, UINT32_MAX);
    end(m);
}

static void test_a_provider_that_wants_all_connections_leaves_the_tail_some(void **state)
{
    (void)state;
    struct machine *m = begin(0);
    m->tail_ms = 1;
    m->w.o.connections_max = PROVIDER_SLOTS / 2;
    dlv_lane_configure(m->w.lane, &m->w.o);
    for (unsigned i = 1; i < 8; i++)
        demand(m, i, 1000000, 1);
    run(m, 30000);
    uint32_t tail = delivered(m, 8, TAIL);
    run(m, 30000);
    assert_in_range(delivered(m, 8, TAIL) - tail, 20, UINT32_MAX);
    end(m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_overload_delays_only_the_long_tail),
        cmocka_unit_test(test_a_tail_that_never_ends_takes_turns_beside_the_provider),
        cmocka_unit_test(test_a_quick_machine_holds_nothing_back),
        cmocka_unit_test(test_a_lane_that_waits_for_its_scheduler_admits_no_more),
        cmocka_unit_test(test_slow_hosts_with_much_mail_do_not_fill_the_lane),
        cmocka_unit_test(test_a_provider_that_wants_all_connections_leaves_the_tail_some),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
