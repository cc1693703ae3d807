/* What a home publishes in shard 0 reads like its own rows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "scheduler/state/published.h"
#include "scheduler/storage/queue/command.h"
#include "tests/support/kv_mem.h"

enum { HOME = 1, NOW_MS = 1000000, AHEAD_MS = 50000 /* shard 0's clock */ };

struct stores {
    struct kv *kv[2];
    struct stage *home, *zero;
};

static int open_stores(void **state)
{
    struct stores *s = *state = test_calloc(1, sizeof *s);
    s->kv[0] = pr_kv_mem_new();
    s->kv[1] = pr_kv_mem_new();
    return pr_stage_open(s->kv[0], &s->home) | pr_stage_open(s->kv[1], &s->zero);
}

static int close_stores(void **state)
{
    struct stores *s = *state;
    pr_stage_free(s->home);
    pr_stage_free(s->zero);
    kv_close(s->kv[0]);
    kv_close(s->kv[1]);
    test_free(s);
    return 0;
}

static void put(struct stage *stage, struct pr_buf *key, struct pr_buf *value)
{
    assert_in_range(value->len, 0, CMD_GATE_VALUE_MAX);
    pr_stage_lock(stage);
    pr_stage_put(stage, KV_GATE, pr_buf_slice(key), pr_buf_slice(value));
    pr_stage_unlock(stage);
    pr_buf_fini(key);
    pr_buf_fini(value);
}

static void suspend(struct stores *s, const struct suspension *x)
{
    struct pr_buf key = {0};
    struct pr_buf value = {0};
    sched_suspension_key(x->of, x->scope, x->name, &key);
    sched_suspension_encode(x, &value);
    put(s->home, &key, &value);
}

static void silence(struct stores *s, const struct silence *x)
{
    struct pr_buf key = {0};
    struct pr_buf value = {0};
    sched_silence_key(x, &key);
    sched_silence_encode(x, &value);
    put(s->home, &key, &value);
}

static void publish(struct stores *s, enum published_kind kind)
{
    struct pr_buf values[PUBLISHED_PARTS] = {{0}};
    assert_int_equal(sched_published_make(s->home, kind, NOW_MS, AHEAD_MS, values), 0);
    for (unsigned i = 0; i < PUBLISHED_PARTS; i++) {
        struct pr_buf key = {0};
        struct pr_arena arena = {0};
        pr_buf_str(&key, "home/");
        pr_buf_add(&key, sched_published_name(HOME, kind, i, &arena));
        pr_arena_fini(&arena);
        put(s->zero, &key, &values[i]);
    }
}

static struct suspensions stops_of(struct stores *s, uint32_t home, enum suspension_of of)
{
    struct suspensions l = {.of = of, .now_ms = 7000};
    assert_int_equal(sched_published_suspensions(&l, s->zero, home, NOW_MS + AHEAD_MS), 0);
    return l;
}

static void test_stops(void **state)
{
    struct stores *s = *state;
    suspend(s, &(struct suspension){.name = PR_SLICE_LIT("a.example"), .until_ms = NOW_MS + 500});
    suspend(s, &(struct suspension){.name = PR_SLICE_LIT("b.example"), .until_ms = UINT64_MAX});
    suspend(s, &(struct suspension){.name = PR_SLICE_LIT("over.example"), .until_ms = NOW_MS});
    suspend(s, &(struct suspension){.name = PR_SLICE_LIT("*"), .until_ms = UINT64_MAX});
    suspend(s, &(struct suspension){.of = SUSPENSION_OF_LIMITS,
                                    .name = PR_SLICE_LIT("c.example"),
                                    .until_ms = UINT64_MAX,
                                    .limits = PR_SLICE_LIT("connections=2")});
    publish(s, PUBLISHED_STOPS);

    struct suspensions l = stops_of(s, HOME, SUSPENSION_OF_MAIL);
    assert_int_equal(l.n, 2);
    assert_int_equal(sched_suspensions_find(&l, SUSPENSION_DESTINATION, PR_SLICE_LIT("a.example"))->until_ms, 7500);
    assert_true(sched_suspensions_find(&l, SUSPENSION_DESTINATION, PR_SLICE_LIT("b.example"))->until_ms == UINT64_MAX);
    sched_suspensions_fini(&l);
    l = stops_of(s, HOME, SUSPENSION_OF_LIMITS);
    assert_true(l.n == 1 && pr_slice_eq_str(l.items[0]->limits, "connections=2"));
    sched_suspensions_fini(&l);
    l = stops_of(s, 11, SUSPENSION_OF_MAIL);
    assert_int_equal(l.n, 0);
}

static void test_silences(void **state)
{
    struct stores *s = *state;
    struct silences l = {0};
    struct silence x = {.about = MAIL_SILENCE_SOURCE,
                        .name = PR_SLICE_LIT("out1"),
                        .destination = PR_SLICE_LIT("a.example"),
                        .until_ms = NOW_MS + 500};
    silence(s, &x);
    x.about = MAIL_SILENCE_RECIPIENT;
    silence(s, &x);
    publish(s, PUBLISHED_SILENCES);
    assert_int_equal(sched_published_silences(&l, s->zero, HOME, NOW_MS + AHEAD_MS, -AHEAD_MS), 0);
    assert_int_equal(pr_map_count(&l.map), 1);
    assert_int_equal(sched_silences_find(&l, MAIL_SILENCE_SOURCE, x.name, x.destination)->until_ms, x.until_ms);
    publish(s, PUBLISHED_SHOWN);
    assert_int_equal(sched_published_silences(&l, s->zero, HOME, NOW_MS + AHEAD_MS, 0), 0);
    assert_int_equal(pr_map_count(&l.map), 2);
    sched_silences_fini(&l);

    /* The home has lost its majority, and removes nothing. */
    assert_int_equal(sched_published_silences(&l, s->zero, HOME, NOW_MS + AHEAD_MS + 2 * SILENCE_AFTER_MS, 0), 0);
    assert_int_equal(pr_map_count(&l.map), 0);
}

static void test_the_longest_rows_fit(void **state)
{
    struct stores *s = *state;
    char text[SUSPENSION_TEXT_MAX];
    memset(text, 'x', sizeof text);
    for (unsigned i = 0; i < SUSPENSION_OF_NR * SUSPENSIONS_MAX; i++) {
        struct pr_slice all = pr_slice(text, sizeof text);
        (void)snprintf(text, sizeof text, "%04u", i);
        text[4] = '.';
        suspend(s, &(struct suspension){(enum suspension_of)(i % 2), SUSPENSION_DESTINATION,
                                        pr_slice_head(all, SUSPENSION_NAME_MAX), 0, UINT64_MAX, all, all, all});
    }
    publish(s, PUBLISHED_STOPS);
    struct suspensions l = stops_of(s, HOME, SUSPENSION_OF_MAIL);
    assert_int_equal(l.n, SUSPENSIONS_MAX);
    sched_suspensions_fini(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_stops, open_stores, close_stores),
        cmocka_unit_test_setup_teardown(test_silences, open_stores, close_stores),
        cmocka_unit_test_setup_teardown(test_the_longest_rows_fit, open_stores, close_stores),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
