/* The core of tenants' webhooks in the world of fanout_world.h. */
#include "tests/unit/scheduler/fanout_world.h"

static const struct fanout_limits usual = {
    .connections = 512, .memory_bytes = 64 << 20, .retry_max_ms = 60000, .timeout_ms = TIMEOUT_MS};
static const struct fanout_limits tight = {
    .connections = 8, .memory_bytes = 4096, .retry_max_ms = 4000, .timeout_ms = TIMEOUT_MS};

static void flow(struct world *w, uint64_t ms, size_t in_tick)
{
    for (uint64_t t = 0; t < ms; t += TICK_MS) {
        for (size_t i = 0; i < in_tick; i++)
            happen(w, pr_rng_below(&w->rng, w->n_servers), 1);
        tick(w);
    }
}

static void test_healthy_webhooks_share_one_reading_and_one_row(void **state)
{
    struct world *w = world_new(10000, 10000, usual, 1);
    (void)state;
    flow(w, 10000, 200);
    pass(w, 2000);
    for (size_t i = 0; i < w->n_servers; i++) {
        assert_int_equal(w->servers[i].got, w->servers[i].owed);
        assert_int_equal(w->servers[i].repeats, 0);
    }
    assert_int_equal(w->events_read, w->shards[0].n + w->shards[1].n);
    assert_in_range(w->rows_written, SHARDS, SHARDS * 2 * 12);
    uint64_t written = w->rows_written;
    pass(w, 60000);
    assert_int_equal(w->rows_written, written);
    world_free(w);
}

static uint64_t worst_delay_of(struct world *w, enum manner manner)
{
    uint64_t worst = 0;
    for (struct server *s = w->servers; s < w->servers + w->n_servers; s++)
        if (s->manner == manner) {
            worst = PR_MAX(worst, s->worst_delay_ms);
            s->worst_delay_ms = 0;
        }
    return worst;
}

static void test_dead_webhooks_delay_no_other(void **state)
{
    struct world *w = world_new(10000, 10000, usual, 2);
    (void)state;
    for (size_t i = 0; i < w->n_servers; i++)
        happen(w, i, 1);
    pass(w, 10000);
    (void)worst_delay_of(w, QUICK);
    for (size_t i = 0; i < w->n_servers; i += 2)
        w->servers[i].manner = i % 10 == 0 ? REFUSES : HANGS;
    flow(w, 40000, 50); /* half of them die at once, and must be found out */
    assert_in_range(worst_delay_of(w, QUICK), 1, 2 * FANOUT_PATIENCE_MS);
    uint64_t read = w->events_read;
    flow(w, 20000, 50);
    assert_in_range(worst_delay_of(w, QUICK), 1, 3 * TICK_MS);
    assert_in_range(w->events_read - read, 10000, 20000);
    assert_in_range(sched_fanout_gauges(w->core).behind, 4500, 5000);
    assert_in_range(sched_fanout_gauges(w->core).bytes, 1, 5000 * 64); /* one event each */
    fail_over(w, w->revision);                                         /* the successor knows them */
    flow(w, 10000, 50);
    assert_in_range(worst_delay_of(w, QUICK), 1, 10000);
    expect_all_to_arrive(w);
    world_free(w);
}

static void test_slow_webhooks_do_not_wait_for_dead_ones(void **state)
{
    struct world *w = world_new(200, 200, (struct fanout_limits){32, 1 << 20, 4000, TIMEOUT_MS}, 3);
    (void)state;
    for (size_t i = 0; i < w->n_servers; i++)
        w->servers[i].manner = i < 5 ? SLOW : QUICK;
    flow(w, 20000, 20);
    for (size_t i = 100; i < w->n_servers; i++)
        w->servers[i].manner = HANGS;
    flow(w, 10000, 20);
    (void)worst_delay_of(w, SLOW);
    flow(w, 60000, 20);
    assert_in_range(worst_delay_of(w, SLOW), 3000, 2 * 3000 + 3 * TICK_MS);
    world_free(w);
}

static void test_a_tenant_with_many_slow_webhooks_is_overtaken(void **state)
{
    struct world *w = world_new(2, 2, (struct fanout_limits){8, 1 << 20, 4000, TIMEOUT_MS}, 1);
    (void)state;
    w->servers[0].manner = w->servers[1].manner = SLOW;
    for (char name[] = "0/a"; name[2] < 'p'; name[2]++) {
        struct cust_object another = w->servers[0].object;
        another.name = pr_slice_str(name);
        sched_fanout_put(w->core, &another);
    }
    flow(w, 60000, 2);
    w->servers[1].worst_delay_ms = 0;
    flow(w, 60000, 2);
    assert_in_range(w->servers[1].worst_delay_ms, 1, 10000);
    assert_true(w->overtaken > 0);
    world_free(w);
}

static void test_memory_is_bounded(void **state)
{
    struct world *w = world_new(20, 20, tight, 4);
    (void)state;
    w->servers[0].manner = SLOW;
    w->servers[1].manner = WANTS_FEW;
    for (size_t round = 0; round < 100; round++) {
        happen(w, round % 5, 200);
        tick(w);
        assert_in_range(sched_fanout_gauges(w->core).bytes, 0, tight.memory_bytes + 5 * SHARDS * 64);
    }
    assert_in_range(w->servers[1].got, 100, 500);
    assert_int_equal(status_of(w, 1).failure.ms, 0);
    expect_all_to_arrive(w);
    for (size_t i = 0; i < w->n_servers; i++)
        assert_int_equal(w->servers[i].repeats, 0);
    world_free(w);
}

static void change(struct world *w, size_t tenant, const char *url, bool paused)
{
    struct cust_object *o = &w->servers[tenant].object;
    o->as_webhook.url = pr_slice_str(url);
    o->as_webhook.paused = paused;
    o->revision = ++w->revision;
    tell(w, w->revision - 1, w->revision);
}

static void test_changes_hold_at_once(void **state)
{
    struct world *w = world_new(1, 1, usual, 5);
    struct server *s = &w->servers[0];
    (void)state;
    s->manner = HANGS;
    happen(w, 0, 10);
    pass(w, 200000);
    assert_in_range(s->requests, 5, 9);
    assert_string_equal(status_of(w, 0).error, "no");
    assert_int_equal(status_of(w, 0).behind_since.ms, s->object.created.ms);
    s->manner = QUICK;
    change(w, 0, "http://new.example", false);
    pass(w, 1000);
    assert_int_equal(s->got, 10);
    assert_int_equal(status_of(w, 0).behind_since.ms, 0);

    change(w, 0, "http://new.example", true);
    happen(w, 0, 10);
    pass(w, 10000);
    assert_int_equal(s->got, 10);
    assert_int_equal(pr_map_count(&w->shards[0].rows), 2);
    sched_fanout_delete(w->core, s->object.name);
    create(w, 0); /* the same name does not inherit the events */
    tell(w, 0, w->revision);
    pass(w, 10000);
    assert_int_equal(s->got, 10);
    assert_int_equal(pr_map_count(&w->shards[0].rows), 1);
    world_free(w);
}

static void test_a_dead_webhook_does_not_keep_the_log(void **state)
{
    struct world *w = world_new(2, 2, usual, 6);
    (void)state;
    w->servers[0].manner = REFUSES;
    happen(w, 0, 1000);
    happen(w, 1, 1000);
    pass(w, 10000);
    for (size_t i = 0; i < SHARDS; i++) {
        assert_int_equal(needed(&w->shards[i]), 1);
        w->shards[i].horizon = w->shards[i].n + 1;
    }
    happen(w, 0, 7);
    pass(w, 2000);
    for (size_t i = 0; i < SHARDS; i++) {
        assert_true(needed(&w->shards[i]) >= w->shards[i].horizon);
        w->shards[i].first = w->shards[i].horizon;
    }
    assert_int_equal(sched_fanout_counts(w->core)->dropped, 1000);
    w->servers[0].manner = QUICK;
    fail_over(w, w->revision);
    pass(w, 2000);
    assert_int_equal(w->servers[0].got, 7);
    assert_int_equal(status_of(w, 0).dropped, 1000);
    assert_int_equal(status_of(w, 1).dropped_at.ms, 0);
    assert_int_equal(sched_fanout_counts(w->core)->missed, 0);
    world_free(w);
}

static void test_a_gap_is_shown(void **state)
{
    struct world *w = world_new(1, 1, usual, 7);
    (void)state;
    w->servers[0].manner = REFUSES;
    happen(w, 0, 100);
    pass(w, 10000);
    for (size_t i = 0; i < SHARDS; i++)
        w->shards[i].horizon = w->shards[i].first = w->shards[i].n + 1;
    pass(w, 1000);
    assert_int_not_equal(status_of(w, 0).dropped_at.ms, 0);
    assert_int_equal(sched_fanout_counts(w->core)->missed, 100);
    world_free(w);
}

static void test_a_rate_limit_gets_large_requests(void **state)
{
    struct world *w = world_new(1, 1, usual, 8);
    (void)state;
    w->servers[0].manner = THROTTLES;
    flow(w, 30000, 10);
    pass(w, 10000);
    assert_int_equal(w->servers[0].got, 3000);
    world_free(w);
}

static void test_a_slow_receiver_gets_no_repeats(void **state)
{
    struct world *w = world_new(1, 1, usual, 9);
    (void)state;
    w->servers[0].manner = SLOW_FOR_EACH;
    happen(w, 0, 600);
    pass(w, 600 * EACH_MS + 10000);
    assert_int_equal(w->servers[0].got, 600);
    assert_int_equal(w->servers[0].repeats, 0);
    world_free(w);
}

static void test_refused_events_are_set_aside(void **state)
{
    struct world *w = world_new(1, 1, usual, 10);
    struct server *s = &w->servers[0];
    (void)state;
    s->manner = PICKY;
    happen(w, 0, 1000);
    pass(w, 120000);
    uint64_t refused = s->owed - s->got, requests = s->requests;
    assert_in_range(refused, 9, 11);
    assert_in_range(requests, refused, 30 * refused);
    fail_over(w, w->revision);
    pass(w, 60000);
    assert_int_equal(status_of(w, 0).set_aside, refused);
    assert_int_equal(status_of(w, 0).n_listed, refused);
    assert_int_equal(status_of(w, 0).behind_since.ms, 0);
    assert_int_equal(s->requests, requests);
    ask_again(w, 0);
    pass(w, 60000);
    assert_int_equal(s->requests, requests + refused);
    expect_all_to_arrive(w);
    assert_int_equal(s->repeats, 0);
    world_free(w);
}

/* As with a wrong key for the signatures. */
static void test_a_receiver_that_refuses_all_loses_none(void **state)
{
    struct world *w = world_new(1, 1, usual, 11);
    (void)state;
    w->servers[0].manner = REJECTS;
    happen(w, 0, 3000);
    pass(w, 3600000);
    assert_in_range(status_of(w, 0).set_aside, 500, 1000);
    w->servers[0].manner = QUICK;
    pass(w, 300000);
    assert_int_equal(w->servers[0].got, 3000);
    assert_int_equal(status_of(w, 0).set_aside + status_of(w, 0).dropped, 0);
    world_free(w);
}

/* Nodes die in the middle of a round of writes, and learn of new webhooks late. */
static void any_history(uint64_t seed)
{
    struct world *w = world_new(30, 10, tight, seed);
    uint64_t known = w->revision;
    for (size_t step = 0, made = 10; step < 600; step++) {
        uint64_t dice = pr_rng_below(&w->rng, 100);
        if (dice < 10) {
            w->servers[pr_rng_below(&w->rng, w->n_servers)].manner =
                (enum manner)pr_rng_below(&w->rng, SLOW_FOR_EACH + 1);
        } else if (dice < 14 && made < w->n_servers) {
            create(w, made++);
        } else if (dice < 18) {
            tell(w, known, w->revision);
            known = w->revision;
        } else if (dice < 19) {
            known = w->revision - pr_rng_below(&w->rng, 4);
            fail_over(w, known);
        } else if (dice < 21) {
            lead(w, (uint32_t)pr_rng_below(&w->rng, SHARDS));
        } else if (dice < 23) {
            happen(w, pr_rng_below(&w->rng, w->n_servers), 100);
        }
        flow(w, TICK_MS, 2);
    }
    if (seed % 2 == 0)
        fail_over(w, w->revision);
    else
        tell(w, known, w->revision);
    expect_all_to_arrive(w);
    world_free(w);
}

static void test_nothing_is_lost_in_any_history(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 60; seed++)
        any_history(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_healthy_webhooks_share_one_reading_and_one_row),
        cmocka_unit_test(test_dead_webhooks_delay_no_other),
        cmocka_unit_test(test_slow_webhooks_do_not_wait_for_dead_ones),
        cmocka_unit_test(test_a_tenant_with_many_slow_webhooks_is_overtaken),
        cmocka_unit_test(test_memory_is_bounded),
        cmocka_unit_test(test_changes_hold_at_once),
        cmocka_unit_test(test_a_dead_webhook_does_not_keep_the_log),
        cmocka_unit_test(test_a_gap_is_shown),
        cmocka_unit_test(test_a_rate_limit_gets_large_requests),
        cmocka_unit_test(test_a_slow_receiver_gets_no_repeats),
        cmocka_unit_test(test_refused_events_are_set_aside),
        cmocka_unit_test(test_a_receiver_that_refuses_all_loses_none),
        cmocka_unit_test(test_nothing_is_lost_in_any_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
