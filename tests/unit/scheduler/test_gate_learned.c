/* What the gate learns of a receiver, and how long it remembers. tests/sim/sim_receivers.c measures how well. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/gate/gate_internal.h"
#include "tests/support/support.h"

static const uint64_t DAY_MS = UINT64_C(86400000);

struct fixture {
    struct gate *gate;
    struct pr_now now;
    uint64_t epoch, t_seq, seq;
    uint32_t ceiling, slots, most, refusals, deleted, logged, message_ms;
    bool fixed;
    uint32_t tarpit_from; /* connections; 0: none */
    const char *pool;
    struct learned_rows row; /* the last one */
};

static void on_limit(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret)
{
    const struct fixture *f = data;
    (void)destination;
    (void)pool;
    *ret = (struct gate_limit){.connections = f->ceiling, .fixed = f->fixed};
}

static void on_grant(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n)
{
    struct fixture *f = data;
    (void)holder;
    (void)t_seq;
    for (size_t i = 0; i < n; i++) {
        f->slots = items[i].slots;
        f->seq = items[i].seq;
        f->most = PR_MAX(f->most, f->slots);
    }
}

static void on_learned(void *data, struct learned_rows *rows)
{
    struct fixture *f = data;
    for (size_t i = 0; i < rows->n; i++) {
        f->deleted += rows->items[i].gone;
        sched_learned_rows_fini(&f->row);
        sched_learned_rows_add(&f->row, rows->items[i]);
    }
}

static void on_changed(void *data, struct pr_slice destination, struct pr_slice pool, const char *limit,
                       const char *group, uint32_t from, uint32_t to, const char *reason)
{
    (void)destination;
    (void)pool;
    assert_true(from != to && reason != NULL && group == NULL);
    ((struct fixture *)data)->logged += strcmp(limit, "window") == 0;
}

static void new_gate(struct fixture *f)
{
    static const struct gate_actions actions = {
        .limit = on_limit, .grant = on_grant, .learned = on_learned, .changed = on_changed};
    struct gate_config c;
    sched_gate_config_default(&c);
    c.learned_max = 2;
    sched_gate_free(f->gate);
    f->slots = f->most = f->refusals = 0;
    f->gate = sched_gate_new(&c, &actions, f, f->now, ++f->epoch, NULL, 0, true);
    sched_gate_recall(f->gate, f->now, &f->row);
}

static void pass(struct fixture *f, uint64_t ms)
{
    f->now.mono.ms += ms;
    f->now.wall.ms += ms;
    sched_gate_tick(f->gate, f->now);
}

/* Two messages a second over each connection that the host accepts. */
static struct gate_path_info send_to(struct fixture *f, const char *name, uint32_t host_limit, unsigned seconds)
{
    struct gate_path_info info;
    for (unsigned i = 0; i < seconds; i++) {
        uint32_t n = PR_MIN(f->slots, host_limit);
        uint32_t ms = f->tarpit_from != 0 && n >= f->tarpit_from ? 4 * f->message_ms : f->message_ms;
        const struct gate_want w = {
            .destination = pr_slice_str(name),
            .pool = pr_slice_str(f->pool),
            .open = n,
            .wants = 1000,
            .acked_seq = f->seq,
            .ok = 2 * n,
            .accepted = n,
            .last_error = pr_slice_str(f->slots > n ? "421 no more" : ""),
            .pushback = {.refused = f->slots - n, .timed = 2 * n, .delays = 2 * n * pr_mail_delay(ms)}};
        f->refusals += w.pushback.refused;
        sched_gate_request(f->gate, f->now, 1, 1, f->epoch, ++f->t_seq, true, &w, 1);
        sched_gate_check_invariants(f->gate);
        pass(f, 1000);
    }
    assert_int_equal(sched_gate_path_get(f->gate, f->now, pr_slice_str(name), pr_slice_str(f->pool), &info), 0);
    return info;
}

static int begin(void **state)
{
    struct fixture *f = *state = pr_new(struct fixture);
    *f = (struct fixture){.now = {{DAY_MS}, {DAY_MS}}, .pool = "p", .ceiling = 20, .message_ms = 500};
    new_gate(f);
    (void)send_to(f, "a", 7, 120);
    return 0;
}

static int end(void **state)
{
    struct fixture *f = *state;
    sched_gate_free(f->gate);
    sched_learned_rows_fini(&f->row);
    pr_free(f);
    return 0;
}

static void test_it_probes_rarely_and_by_one(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(f->refusals, 7);
    struct gate_path_info p = send_to(f, "a", 7, 3600);
    assert_true(p.state == GATE_NORMAL && p.bound == GATE_BOUND_LEARNED_CONNECTIONS &&
                p.learned[GATE_LESSON_CONNECTIONS].level == 7);
    assert_int_equal(f->most, 8);
    assert_int_equal(f->refusals, 7 + 7);
    p = send_to(f, "a", 100, 1900);
    assert_true(p.bound == GATE_BOUND_CONNECTIONS && p.learned[GATE_LESSON_CONNECTIONS].level == 0 &&
                f->most == f->ceiling && f->deleted == 1);
}

static void test_a_stray_refusal_costs_seconds(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(send_to(f, "a", 6, 1).state, GATE_THROTTLED);
    assert_int_equal(send_to(f, "a", 7, 4).window, 7);
    assert_int_equal(send_to(f, "a", 7, 10).state, GATE_NORMAL);
    assert_int_equal(f->refusals, 8);
}

static void test_slowness_that_is_not_ours_is_no_limit(void **state)
{
    struct fixture *f = *state;
    f->message_ms = 2000;
    for (int i = 0; i < 20; i++)
        assert_in_range(send_to(f, "a", 7, 1).window, 7, 8);
}

static void test_a_tarpit_is_found_and_remembered(void **state)
{
    struct fixture *f = *state;
    f->slots = 0;
    f->tarpit_from = 13;
    struct gate_path_info p = send_to(f, "b", 100, 120);
    assert_true(p.window == 12 && p.learned[GATE_LESSON_CONNECTIONS].level == 12 && f->most == 13);
    new_gate(f);
    assert_int_equal(send_to(f, "b", 100, 3600).learned[GATE_LESSON_CONNECTIONS].level, 12);
    assert_int_equal(f->most, 13);
    f->tarpit_from = 0;
    assert_int_equal(send_to(f, "b", 100, 3700).window, f->ceiling);
}

static void test_each_step_of_a_ramp_up_is_logged(void **state)
{
    struct fixture *f = *state;
    f->slots = f->logged = 0;
    assert_int_equal(send_to(f, "b", 10, 8).window, 9);
    assert_int_equal(f->logged, 7);
}

static void test_the_next_gate_knows_it(void **state)
{
    struct fixture *f = *state;
    new_gate(f);
    assert_true(pr_slice_eq_str(send_to(f, "a", 7, 1).learned[GATE_LESSON_CONNECTIONS].evidence, "421 no more"));
    assert_int_equal(f->slots, 7);
    (void)send_to(f, "a", 7, 120);
    assert_int_equal(f->refusals, 2); /* as without the change */
    f->ceiling = 3;
    new_gate(f);
    (void)send_to(f, "a", 7, 600);
    assert_int_equal(f->most, 3);
}

static void test_a_dip_does_not_replace_the_stored_limit(void **state)
{
    struct fixture *f = *state;
    (void)send_to(f, "a", 6, 2);
    new_gate(f);
    assert_int_equal(send_to(f, "a", 7, 1).window, 6);
    assert_int_equal(send_to(f, "a", 7, 120).window, 7);
    assert_int_equal(f->refusals, 2);
}

static void test_a_lower_limit_with_punishment_is_learned(void **state)
{
    struct fixture *f = *state;
    unsigned blocks = 0;
    for (unsigned second = 0; second < 3600; second++) {
        bool excess = f->slots > 4;
        (void)send_to(f, "a", 4, 1);
        if (excess)
            (void)send_to(f, "a", 1, 60);
        blocks += excess;
    }
    assert_in_range(blocks, 1, 4);
    assert_int_equal(f->slots, 4);
}

static void test_a_lower_limit_that_is_found_again_is_no_punishment(void **state)
{
    struct fixture *f = *state;
    (void)send_to(f, "a", 7, 3600); /* the last probe is long ago */
    for (int i = 0; i < 3; i++) {
        assert_true(i == 0 ||
                    sched_path_flush(f->gate, sched_path_find(f->gate, PR_SLICE_LIT("a"), PR_SLICE_LIT("p"))));
        (void)send_to(f, "a", 2, 300);
    }
    assert_int_equal(send_to(f, "a", 100, 3600).window, f->ceiling);
}

/* It looks like a block after the last probe, but the mail goes on. */
static void test_a_lasting_dip_after_a_probe_is_no_punishment(void **state)
{
    struct fixture *f = *state;
    (void)send_to(f, "a", 6, 900);
    assert_int_equal(send_to(f, "a", 100, 3600).window, f->ceiling);
}

static void test_a_dip_by_one_after_a_probe_delays_the_next_for_hours_only(void **state)
{
    struct fixture *f = *state;
    (void)send_to(f, "a", 6, 60);
    assert_int_equal(send_to(f, "a", 100, 3600).window, 7);
    assert_int_equal(send_to(f, "a", 100, 7200).window, f->ceiling);
}

/* One reply has come, and then none for a minute. */
static uint32_t window_after_hanging(void)
{
    struct control c = {0};
    struct control_report r = {.ceiling = 50, .has_backlog = true, .worked = true};
    sched_window_init(&c.window, 2, (pr_mono){DAY_MS});
    for (uint64_t s = 0; s < 60; s++) {
        r.lent = r.accepted = c.window.size;
        sched_control_step(&c, &r, (pr_mono){DAY_MS + s * 1000});
    }
    return c.window.size;
}

static void test_hung_transactions_open_few_connections(void **state)
{
    (void)state;
    assert_in_range(window_after_hanging(), 9, 15);
}

static void test_an_inherited_window_with_very_slow_replies_is_tested(void **state)
{
    struct control c = {0};
    const struct control_report r = {.ok = 1,
                                     .pushback = {.timed = 1, .delays = pr_mail_delay(200000)},
                                     .ceiling = 50,
                                     .lent = 16,
                                     .accepted = 16,
                                     .has_backlog = true,
                                     .worked = true};
    (void)state;
    sched_window_init(&c.window, 16, (pr_mono){DAY_MS});
    sched_delay_inherit(&c.delay);
    for (uint64_t i = 0; i < 10; i++)
        sched_control_step(&c, &r, (pr_mono){DAY_MS + i * 1000});
    assert_int_equal(c.window.state, WINDOW_TESTING);
}

/* The host allows one connection, and after a second one it defers all mail at MAIL. */
static void test_a_pause_after_a_probe_is_a_punishment(void **state)
{
    struct control c = {0};
    struct control_report r = {.ceiling = 50, .lent = 1, .accepted = 1, .has_backlog = true, .waits = true};
    pr_mono now = {DAY_MS};
    (void)state;
    sched_window_init(&c.window, 2, now);
    c.window.proven = c.window.punished_at = 1;
    sched_window_refused(&c.window, 1, now);
    r.pushback.throttled = 1;
    for (int s = 0; s < 60; s++, now.ms += 1000)
        sched_control_step(&c, &r, now);
    assert_true(c.window.limit.until.ms > now.ms + DAY_MS);
}

/* Two connections seemed to work, because the host refuses the second only at MAIL. */
static bool is_held_at_one_for_days(void)
{
    struct control_window w;
    pr_mono now = {DAY_MS};
    sched_window_init(&w, 3, now);
    w.proven = 2;
    sched_window_refused(&w, 2, now);
    sched_window_refused(&w, 1, now);
    sched_window_paused(&w, now);
    sched_window_away(&w, true, now);
    now.ms += 300 * 1000;
    sched_window_move(&w, WINDOW_RAISED, 2, "test", now);
    sched_window_refused(&w, 1, now);
    sched_window_paused(&w, now);
    return w.limit.level == 1 && w.limit.until.ms > now.ms + DAY_MS;
}

static void test_a_punishment_below_what_seemed_proven_is_learned(void **state)
{
    (void)state;
    assert_true(is_held_at_one_for_days());
}

/* The seventh connection is punished, and the open ones end one by one before any size has been proven. */
static void test_probes_during_a_punishment_are_not_its_cause(void **state)
{
    struct control_window w;
    const pr_mono now = {DAY_MS};
    (void)state;
    sched_window_init(&w, 7, now);
    sched_window_refused(&w, 6, now);
    sched_window_refused(&w, 3, now);
    for (int probes = 0; probes < 3; probes++) {
        sched_window_move(&w, WINDOW_RAISED, 4, "test", now);
        sched_window_refused(&w, 3, now);
    }
    sched_window_away(&w, true, now);
    assert_int_equal(w.punished_at, 6);
    assert_true(w.limit.until.ms < now.ms + DAY_MS / 24);
}

static void test_the_evidence_of_a_host_outlasts_the_restart_of_its_deliverer(void **state)
{
    struct fixture *f = *state;
    struct gate_path_info info;
    (void)send_to(f, "b", 100, 5);
    sched_gate_lane_up(f->gate, f->now, 1, 2);
    pass(f, 10 * 1000);
    assert_int_equal(sched_gate_path_get(f->gate, f->now, PR_SLICE_LIT("b"), pr_slice_str(f->pool), &info), 0);
    pass(f, 60 * 1000);
    assert_int_not_equal(sched_gate_path_get(f->gate, f->now, PR_SLICE_LIT("b"), pr_slice_str(f->pool), &info), 0);
}

/* message_ms: what the lane knows from earlier deliveries. */
static bool is_slowed_by_deferrals(struct fixture *f, const char *name, uint32_t message_ms)
{
    const struct gate_want w = {.destination = pr_slice_str(name),
                                .pool = pr_slice_str(f->pool),
                                .wants = 1000,
                                .pushback = {.deferred = 5, .message_ms = message_ms}};
    for (int i = 0; i < 3; i++) {
        sched_gate_request(f->gate, f->now, 1, 1, f->epoch, ++f->t_seq, true, &w, 1);
        pass(f, 1000);
    }
    return sched_path_find(f->gate, w.destination, w.pool)->control.rate.state == THROTTLE_PAUSED;
}

static void test_a_new_gate_believes_deferrals_of_a_host_that_took_mail_before(void **state)
{
    struct fixture *f = *state;
    assert_false(is_slowed_by_deferrals(f, "b", 300));
    new_gate(f);
    assert_false(is_slowed_by_deferrals(f, "c", 0));
    new_gate(f);
    assert_true(is_slowed_by_deferrals(f, "d", 300));
}

/* A message is due every two seconds, and takes half a second unless it hangs. */
static uint32_t window_under_a_rate(bool hangs)
{
    struct control c = {0};
    struct control_report r = {.ok = !hangs,
                               .pushback.message_ms = 500,
                               .ceiling = 50,
                               .lent = 1,
                               .accepted = 1,
                               .has_backlog = true,
                               .worked = true};
    sched_window_init(&c.window, 1, (pr_mono){DAY_MS});
    pr_throttle_load(
        &c.rate, 0,
        &(struct mail_learned){.per_hour = 1800, .span_ms = 60000, .confirmed_ms = 60000, .rises_ms = 2 * DAY_MS});
    for (uint64_t ms = 0; ms < (hangs ? 12000 : 60000); ms += 2000) {
        r.since_ok_ms = hangs ? ms : 0;
        sched_control_step(&c, &r, (pr_mono){DAY_MS + ms});
    }
    return c.window.size;
}

static void test_a_rate_that_one_connection_fills_gets_no_second(void **state)
{
    (void)state;
    assert_int_equal(window_under_a_rate(false), 1);
}

static void test_a_rate_does_not_keep_mail_behind_a_hung_transaction(void **state)
{
    (void)state;
    assert_int_equal(window_under_a_rate(true), 2);
}

/* The messages that began over 50 connections take up to ten minutes. */
static void test_fewer_connections_are_judged_when_the_slow_ones_have_ended(void **state)
{
    struct control c = {.delay = {(int32_t)pr_mail_delay(1000), CONTROL_DELAY_SAMPLE, .quick_at = 1}};
    struct control_report r = {.ok = 1, .ceiling = 50, .has_backlog = true, .worked = true};
    pr_mono now = {DAY_MS};
    (void)state;
    sched_window_init(&c.window, 50, now);
    for (r.lent = 50; r.lent > 1; r.lent--, now.ms += 12000) {
        r.accepted = r.lent;
        r.pushback = (struct mail_pushback){.timed = 1, .delays = pr_mail_delay(300000)};
        sched_control_step(&c, &r, now);
        assert_true(r.lent > 45 || c.window.size == 1);
    }
    r.pushback = (struct mail_pushback){0};
    sched_control_step(&c, &r, pr_mono_add(now, 240000));
    assert_int_equal(c.window.size, 50);
}

/* Returns how many of the site's two sources have tried more than `level` connections. */
static unsigned send_from_two(struct fixture *f, uint32_t host_limit, uint32_t level, unsigned seconds)
{
    static const char *const pools[] = {"x", "y"};
    bool tried[] = {false, false};
    for (unsigned s = 0; s < seconds; s++, pass(f, 1000))
        for (size_t i = 0; i < PR_ARRAY_LEN(pools); i++) {
            const struct path *p = sched_path_find(f->gate, PR_SLICE_LIT("b"), pr_slice_str(pools[i]));
            uint32_t size = p == NULL ? 0 : p->control.window.size, n = PR_MIN(size, host_limit);
            const struct gate_want w = {PR_SLICE_LIT("b"), pr_slice_str(pools[i]),      .open = n,
                                        .wants = 1000,     .acked_seq = f->seq,         .ok = 2 * n,
                                        .accepted = n,     .pushback.refused = size - n};
            tried[i] = tried[i] || size > level;
            sched_gate_request(f->gate, f->now, 1, 1, f->epoch, ++f->t_seq, false, &w, 1);
        }
    return (unsigned)tried[0] + tried[1];
}

static void let_two_probes_become_due(struct fixture *f)
{
    sched_learned_rows_fini(&f->row);
    new_gate(f);
    (void)send_from_two(f, 3, 3, 600);
    pass(f, DAY_MS / 24);
}

/* The host has not refused the first probe yet. */
static void test_sources_do_not_probe_together(void **state)
{
    struct fixture *f = *state;
    let_two_probes_become_due(f);
    assert_int_equal(send_from_two(f, 100, 3, 20), 1);
    assert_int_equal(send_from_two(f, 100, 3, 20), 2);
}

static void test_after_a_flush_they_do(void **state)
{
    struct fixture *f = *state;
    let_two_probes_become_due(f);
    sched_gate_relearn(f->gate, f->now, PR_SLICE_LIT("b"));
    assert_int_equal(send_from_two(f, 100, 3, 20), 2);
}

static void test_a_rise_is_blamed_from_when_it_can_be_used(void **state)
{
    struct control_window w;
    (void)state;
    sched_window_init(&w, 2, (pr_mono){DAY_MS});
    w.proven = 1;
    w.punished_at = 2;
    const pr_mono later = {DAY_MS + 600 * 1000};
    sched_window_withheld(&w, later);
    sched_window_away(&w, true, pr_mono_add(later, 20 * 1000));
    assert_int_equal(w.limit.level, 1);
    assert_true(w.limit.until.ms > later.ms + DAY_MS);
}

static void test_a_young_limit_is_probed_within_its_age(void **state)
{
    assert_true(send_to(*state, "a", 100, 120).window > 8);
}

static void test_idle_time_does_not_age_a_limit(void **state)
{
    struct fixture *f = *state;
    for (int restarts = 0; restarts < 2; restarts++) {
        const char *name = restarts > 0 ? "c" : "b";
        f->slots = 0;
        (void)send_to(f, name, 3, 5);
        pass(f, DAY_MS / 2);
        if (restarts > 0)
            new_gate(f);
        f->slots = f->refusals = 0;
        (void)send_to(f, name, 3, 5);
        assert_true(f->refusals > 0);
        assert_int_equal(send_to(f, name, 100, 120).window, f->ceiling);
    }
}

static void test_a_limit_that_has_moved_is_not_probed_like_a_new_one(void **state)
{
    struct fixture *f = *state;
    f->refusals = 0;
    assert_int_equal(send_to(f, "a", 8, 150).learned[GATE_LESSON_CONNECTIONS].level, 8);
    assert_in_range(f->refusals, 1, 2);
}

static void test_learning_can_be_switched_off(void **state)
{
    struct fixture *f = *state;
    f->fixed = true;
    sched_gate_limits_changed(f->gate, f->now);
    assert_int_equal(send_to(f, "a", 7, 10).window, f->ceiling);
    assert_int_equal(f->deleted, 1);
}

static void test_the_operator_ends_the_wait(void **state)
{
    struct fixture *f = *state;
    (void)send_to(f, "a", 7, 150);
    assert_int_equal(send_to(f, "a", 100, 30).window, 7);
    sched_gate_relearn(f->gate, f->now, PR_SLICE_LIT("a"));
    assert_int_equal(send_to(f, "a", 100, 30).window, f->ceiling);
}

static void test_old_and_damaged_rows_are_deleted(void **state)
{
    struct fixture *f = *state;
    f->now.wall.ms += 9 * DAY_MS;
    new_gate(f);
    assert_int_equal(f->deleted, 1);
    new_gate(f); /* now the row has no value */
    assert_int_equal(f->deleted, 2);
    assert_int_equal(send_to(f, "a", 7, 1).window, 2);
}

static void test_memory_is_bounded_and_ages(void **state)
{
    struct fixture *f = *state;
    struct gate_path_info p;
    f->slots = 0;
    (void)send_to(f, "b", 3, 20);
    f->slots = 0;
    (void)send_to(f, "c", 3, 20);
    sched_gate_request(f->gate, f->now, 1, 1, f->epoch, ++f->t_seq, true, NULL, 0);
    assert_int_equal(sched_gate_path_get(f->gate, f->now, PR_SLICE_LIT("c"), pr_slice_str(f->pool), &p), PR_ENOTFOUND);
    pass(f, 7 * DAY_MS);
    assert_int_equal(f->deleted, 1);
    pass(f, 9 * DAY_MS);
    assert_int_equal(f->deleted, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_idle_time_does_not_age_a_limit, begin, end),
        cmocka_unit_test_setup_teardown(test_a_young_limit_is_probed_within_its_age, begin, end),
        cmocka_unit_test_setup_teardown(test_a_limit_that_has_moved_is_not_probed_like_a_new_one, begin, end),
        cmocka_unit_test_setup_teardown(test_sources_do_not_probe_together, begin, end),
        cmocka_unit_test_setup_teardown(test_after_a_flush_they_do, begin, end),
        cmocka_unit_test(test_a_rate_does_not_keep_mail_behind_a_hung_transaction),
        cmocka_unit_test(test_a_punishment_below_what_seemed_proven_is_learned),
        cmocka_unit_test_setup_teardown(test_a_new_gate_believes_deferrals_of_a_host_that_took_mail_before, begin, end),
        cmocka_unit_test_setup_teardown(test_the_evidence_of_a_host_outlasts_the_restart_of_its_deliverer, begin, end),
        cmocka_unit_test(test_probes_during_a_punishment_are_not_its_cause),
        cmocka_unit_test(test_a_rise_is_blamed_from_when_it_can_be_used),
        cmocka_unit_test_setup_teardown(test_a_lasting_dip_after_a_probe_is_no_punishment, begin, end),
        cmocka_unit_test_setup_teardown(test_a_dip_by_one_after_a_probe_delays_the_next_for_hours_only, begin, end),
        cmocka_unit_test(test_hung_transactions_open_few_connections),
        cmocka_unit_test(test_an_inherited_window_with_very_slow_replies_is_tested),
        cmocka_unit_test(test_a_pause_after_a_probe_is_a_punishment),
        cmocka_unit_test(test_a_rate_that_one_connection_fills_gets_no_second),
        cmocka_unit_test_setup_teardown(test_learning_can_be_switched_off, begin, end),
        cmocka_unit_test_setup_teardown(test_it_probes_rarely_and_by_one, begin, end),
        cmocka_unit_test_setup_teardown(test_a_stray_refusal_costs_seconds, begin, end),
        cmocka_unit_test_setup_teardown(test_slowness_that_is_not_ours_is_no_limit, begin, end),
        cmocka_unit_test_setup_teardown(test_a_tarpit_is_found_and_remembered, begin, end),
        cmocka_unit_test_setup_teardown(test_each_step_of_a_ramp_up_is_logged, begin, end),
        cmocka_unit_test_setup_teardown(test_the_next_gate_knows_it, begin, end),
        cmocka_unit_test_setup_teardown(test_a_dip_does_not_replace_the_stored_limit, begin, end),
        cmocka_unit_test_setup_teardown(test_a_lower_limit_with_punishment_is_learned, begin, end),
        cmocka_unit_test_setup_teardown(test_a_lower_limit_that_is_found_again_is_no_punishment, begin, end),
        cmocka_unit_test(test_fewer_connections_are_judged_when_the_slow_ones_have_ended),
        cmocka_unit_test_setup_teardown(test_old_and_damaged_rows_are_deleted, begin, end),
        cmocka_unit_test_setup_teardown(test_memory_is_bounded_and_ages, begin, end),
        cmocka_unit_test_setup_teardown(test_the_operator_ends_the_wait, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
