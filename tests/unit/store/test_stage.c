/* The stage over the store in memory: readers see what the model has, and the store gets only the writes that are necessary. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "tests/support/kv_mem.h"
#include "scheduler/storage/store/left.h"
#include "scheduler/storage/store/stage.h"
#include "scheduler/storage/store/table.h"

static struct stage *new_stage(struct kv *kv)
{
    struct stage *s = NULL;
    assert_int_equal(pr_stage_open(kv, &s), 0);
    return s;
}

static struct pr_slice sl(const char *s)
{
    return pr_slice_str(s);
}

static bool in_store(struct kv *kv, enum kv_cf cf, const char *key)
{
    struct pr_buf out = {0};
    int err = kv_get(kv, cf, sl(key), &out);
    pr_buf_fini(&out);
    return err == 0;
}

static void want(struct stage *s, enum kv_cf cf, const char *key, const char *value)
{
    struct pr_slice got;
    pr_stage_lock(s);
    int err = pr_stage_get(s, cf, sl(key), &got);
    if (value == NULL)
        assert_int_equal(err, PR_ENOTFOUND);
    else
        assert_true(err == 0 && pr_slice_eq_str(got, value));
    pr_stage_unlock(s);
}

static void test_short_life_costs_the_store_nothing(void **state)
{
    (void)state;
    struct kv *kv = pr_kv_mem_new();
    struct stage *s = new_stage(kv);
    pr_stage_insert(s, KV_SCHED, sl("a"), sl("1"));
    pr_stage_insert(s, KV_MSG, sl("m"), sl("1"));
    pr_stage_put(s, KV_MSG, sl("m"), sl("22"));
    want(s, KV_MSG, "m", "22");
    pr_stage_remove(s, KV_SCHED, sl("a"));
    pr_stage_remove(s, KV_MSG, sl("m"));
    assert_int_equal(pr_stage_rows(s), 0);
    assert_int_equal(pr_stage_bytes(s), 0);
    assert_int_equal(pr_stage_spill(s), 0);
    assert_false(in_store(kv, KV_MSG, "m"));
    pr_stage_free(s);
    kv_close(kv);
}

/* Notes where the store is asked to begin. */
static const struct kv_ops *plain_ops;
static char last_lower[8];

static struct kv_iter *noting_iter_new(struct kv *kv, enum kv_cf cf, struct pr_slice lower, struct pr_slice upper)
{
    (void)snprintf(last_lower, sizeof last_lower, "%.*s", PR_SLICE_ARG(lower));
    return plain_ops->iter_new(kv, cf, lower, upper);
}

static void want_first(struct stage *s, const char *upper, const char *key)
{
    struct stage_iter *it = pr_stage_iter_new(s, KV_MSG, sl(""), sl(upper));
    assert_true(key == NULL ? !pr_stage_iter_valid(it) : pr_slice_eq_str(pr_stage_iter_key(it), key));
    pr_stage_iter_free(it);
}

static void test_removed_rows_at_the_front_are_passed_once(void **state)
{
    (void)state;
    struct kv *kv = pr_kv_mem_new();
    struct kv_ops noting = *(plain_ops = kv->ops);
    noting.iter_new = noting_iter_new;
    kv->ops = &noting;
    struct stage *s = new_stage(kv);
    pr_stage_insert(s, KV_MSG, sl("b"), sl("1"));
    pr_stage_insert(s, KV_MSG, sl("f"), sl("1"));
    assert_int_equal(pr_stage_spill(s), 0);
    pr_stage_remove(s, KV_MSG, sl("b"));
    want_first(s, "d", NULL);
    want_first(s, "c", NULL);
    want_first(s, "", "f");
    assert_string_equal(last_lower, "d");
    want_first(s, "", "f");
    assert_string_equal(last_lower, "f");
    pr_stage_remove(s, KV_MSG, sl("f"));
    want_first(s, "", NULL);
    pr_stage_put(s, KV_MSG, sl("e"), sl("1"));
    want_first(s, "", "e");
    assert_int_equal(pr_stage_reload(s), 0);
    want_first(s, "", "b");
    pr_stage_free(s);
    kv->ops = plain_ops;
    kv_close(kv);
}

static void test_spill_then_change(void **state)
{
    (void)state;
    struct kv *kv = pr_kv_mem_new();
    struct stage *s = new_stage(kv);
    pr_stage_insert(s, KV_SCHED, sl("a"), sl("1"));
    pr_stage_insert(s, KV_MSG, sl("m"), sl("1"));
    pr_stage_insert(s, KV_LEASE, sl("l"), sl("1"));
    assert_int_equal(pr_stage_spill(s), 0);
    assert_int_equal(pr_stage_rows(s), 0);
    assert_true(in_store(kv, KV_SCHED, "a") && in_store(kv, KV_MSG, "m") && in_store(kv, KV_LEASE, "l"));
    want(s, KV_SCHED, "a", "1");
    pr_stage_remove(s, KV_SCHED, sl("a"));
    pr_stage_put(s, KV_MSG, sl("m"), sl("2"));
    pr_stage_remove(s, KV_MSG, sl("m"));
    pr_stage_remove(s, KV_LEASE, sl("l"));
    want(s, KV_SCHED, "a", NULL);
    want(s, KV_MSG, "m", NULL);
    want(s, KV_LEASE, "l", NULL);
    assert_true(in_store(kv, KV_SCHED, "a"));
    pr_stage_insert(s, KV_LEASE, sl("l"), sl("2")); /* a lease comes and goes under one key */
    want(s, KV_LEASE, "l", "2");
    pr_stage_remove(s, KV_LEASE, sl("l"));
    assert_int_equal(pr_stage_spill(s), 0);
    assert_false(in_store(kv, KV_SCHED, "a") || in_store(kv, KV_MSG, "m") || in_store(kv, KV_LEASE, "l"));
    assert_int_equal(pr_kv_mem_violations(kv), 0);
    pr_stage_free(s);
    kv_close(kv);
}

static void test_reading_keeps_rows(void **state)
{
    (void)state;
    struct kv *kv = pr_kv_mem_new();
    struct stage *s = new_stage(kv);
    pr_stage_insert(s, KV_MSG, sl("m"), sl("1"));
    assert_int_equal(pr_stage_spill(s), 0);
    struct pr_slice got;
    assert_int_equal(pr_stage_peek(s, KV_MSG, sl("m"), &got), 0);
    assert_int_equal(pr_stage_rows(s), 0);
    want(s, KV_MSG, "m", "1");
    assert_int_equal(pr_stage_rows(s), 1);
    pr_stage_remove(s, KV_MSG, sl("m"));
    want(s, KV_MSG, "m", NULL);
    assert_int_equal(pr_stage_spill(s), 0);
    assert_false(in_store(kv, KV_MSG, "m"));
    pr_stage_free(s);
    kv_close(kv);
}

/* A million flows do not stay in the stage, where each spill would look at all of them. */
static void test_flows_leave_the_stage(void **state)
{
    (void)state;
    struct kv *kv = pr_kv_mem_new();
    struct stage *s = new_stage(kv);
    pr_stage_insert(s, KV_FLOW, sl("a"), sl("1"));
    pr_stage_insert(s, KV_FLOW, sl("b"), sl("2"));
    assert_int_equal(pr_stage_rows(s), 2);
    assert_int_equal(pr_stage_spill(s), 0);
    assert_int_equal(pr_stage_rows(s), 0);
    want(s, KV_FLOW, "a", "1");
    pr_stage_free(s);
    s = new_stage(kv);
    assert_int_equal(pr_stage_rows(s), 0);
    pr_stage_remove(s, KV_FLOW, sl("a"));
    want(s, KV_FLOW, "a", NULL);
    want(s, KV_FLOW, "b", "2");
    assert_int_equal(pr_stage_spill(s), 0);
    assert_false(in_store(kv, KV_FLOW, "a"));
    pr_stage_free(s);
    kv_close(kv);
}

static void test_dropped_stage_leaves_the_store(void **state)
{
    (void)state;
    struct kv *kv = pr_kv_mem_new();
    struct stage *s = new_stage(kv);
    pr_stage_put(s, KV_META, sl("k"), sl("1"));
    assert_int_equal(pr_stage_spill(s), 0);
    pr_stage_put(s, KV_META, sl("k"), sl("2"));
    pr_stage_free(s);
    s = new_stage(kv);
    want(s, KV_META, "k", "1");
    pr_stage_free(s);
    kv_close(kv);
}

static void test_remove_range(void **state)
{
    (void)state;
    struct kv *kv = pr_kv_mem_new();
    struct stage *s = new_stage(kv);
    pr_stage_insert(s, KV_DEDUP, sl("a1"), sl("x"));
    pr_stage_insert(s, KV_DEDUP, sl("b1"), sl("x"));
    assert_int_equal(pr_stage_spill(s), 0);
    pr_stage_insert(s, KV_DEDUP, sl("a2"), sl("x"));
    pr_stage_insert(s, KV_DEDUP, sl("b2"), sl("x"));
    pr_stage_remove_range(s, KV_DEDUP, sl("a"), sl("b"));
    want(s, KV_DEDUP, "a1", NULL);
    struct stage_iter *it = pr_stage_iter_new(s, KV_DEDUP, sl(""), sl(""));
    assert_true(pr_slice_eq_str(pr_stage_iter_key(it), "b1"));
    pr_stage_iter_next(it);
    assert_true(pr_slice_eq_str(pr_stage_iter_key(it), "b2"));
    pr_stage_iter_next(it);
    assert_false(pr_stage_iter_valid(it));
    pr_stage_iter_free(it);
    assert_int_equal(pr_stage_spill(s), 0);
    assert_false(in_store(kv, KV_DEDUP, "a1") || in_store(kv, KV_DEDUP, "a2"));
    assert_true(in_store(kv, KV_DEDUP, "b2"));
    pr_stage_free(s);
    kv_close(kv);
}

/* ------------------------------------------------------------------------------------- random history with a model */

struct world {
    struct kv *kv;
    struct stage *stage;
    struct table model[KV_CF_NR];
    uint64_t fresh; /* single-delete families never see a key twice */
    struct pr_rng rng;
};

static void model_put(struct world *w, enum kv_cf cf, struct pr_slice key, struct pr_slice value)
{
    bool existed;
    memcpy(pr_store_table_put(&w->model[cf], key, value.len, &existed)->value, value.ptr, value.len);
}

static void change(struct world *w)
{
    const enum kv_cf families[] = {KV_META, KV_MSG, KV_RCPT, KV_SCHED, KV_LEASE, KV_BODY};
    enum kv_cf cf = families[pr_rng_below(&w->rng, PR_ARRAY_LEN(families))];
    char text[24], value[40];
    uint64_t pick = kv_cf_single(cf) ? w->fresh : pr_rng_below(&w->rng, 40);
    if (kv_cf_single(cf) && pr_rng_below(&w->rng, 2) == 0)
        pick = pr_rng_below(&w->rng, w->fresh + 1);
    struct pr_slice key = pr_slice(text, (size_t)snprintf(text, sizeof text, "%08llu", (unsigned long long)pick));
    size_t n = (size_t)snprintf(value, sizeof value, "%0*llu", (int)pr_rng_below(&w->rng, 20) + 1,
                                (unsigned long long)pr_rng_below(&w->rng, 10));
    bool there = pr_store_table_find(&w->model[cf], key) != NULL;
    if (kv_cf_single(cf) && !there) {
        if (pick != w->fresh)
            return; /* was there once */
        w->fresh++;
    }
    if (there && (kv_cf_single(cf) || pr_rng_below(&w->rng, 2) == 0)) {
        pr_stage_remove(w->stage, cf, key);
        pr_store_table_erase(&w->model[cf], key);
        return;
    }
    if (there)
        pr_stage_put(w->stage, cf, key, pr_slice(value, n));
    else
        pr_stage_insert(w->stage, cf, key, pr_slice(value, n));
    model_put(w, cf, key, pr_slice(value, n));
}

static void compare(struct world *w)
{
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++) {
        char lower[24];
        (void)snprintf(lower, sizeof lower, "%08llu", (unsigned long long)pr_rng_below(&w->rng, 20));
        bool bounded = pr_rng_below(&w->rng, 2) == 0;
        struct pr_slice from = bounded ? sl(lower) : sl("");
        struct stage_iter *it = pr_stage_iter_new(w->stage, cf, from, sl(""));
        for (const struct table_node *n = pr_store_table_seek(&w->model[cf], from); n != NULL;
             n = pr_store_table_next(n)) {
            assert_true(pr_stage_iter_valid(it));
            assert_true(pr_slice_eq(pr_stage_iter_key(it), pr_store_table_key(n)));
            assert_true(pr_slice_eq(pr_stage_iter_value(it), table_value(n)));
            pr_stage_iter_next(it);
        }
        assert_false(pr_stage_iter_valid(it));
        assert_int_equal(pr_stage_iter_error(it), 0);
        pr_stage_iter_free(it);
        for (const struct table_node *n = pr_store_table_first(&w->model[cf]); n != NULL; n = pr_store_table_next(n)) {
            struct pr_slice got;
            assert_int_equal(pr_stage_get(w->stage, cf, pr_store_table_key(n), &got), 0);
            assert_true(pr_slice_eq(got, table_value(n)));
        }
    }
}

enum { BODY = 5000 };
static const char *const ids[] = {"body-0000001", "body-0000002", "body-0000003", "body-0000004", "body-0000005"};

static void body_value(size_t i, char out[BODY])
{
    memset(out, 'a' + (int)i, BODY);
}

static void put_body(struct stage *s, size_t i, uint64_t index, uint64_t from, uint64_t stored)
{
    char value[BODY];
    body_value(i, value);
    pr_stage_set_log(s, &(struct stage_log){index, from, stored, BODY});
    pr_stage_insert(s, KV_BODY, sl(ids[i]), pr_slice(value, BODY));
}

static void want_body(struct stage *s, size_t i)
{
    char value[BODY];
    struct pr_slice got;
    body_value(i, value);
    assert_int_equal(pr_stage_get(s, KV_BODY, sl(ids[i]), &got), 0);
    assert_true(pr_slice_eq(got, pr_slice(value, BODY)));
}

/* Bodies of entries 3 to 5 stay with the log; an older one, one that the log lacks and a small one are written. */
static void test_bodies_left_to_the_log(void **state)
{
    (void)state;
    struct kv *kv = pr_kv_mem_new();
    struct stage *s = new_stage(kv);
    for (size_t i = 0; i < 5; i++)
        put_body(s, i, i + 2, 0, 6);
    pr_stage_insert(s, KV_BODY, sl("small"), sl("x"));
    assert_true(pr_stage_rows(s) == 1 && pr_stage_bytes(s) < BODY);
    pr_stage_set_log(s, &(struct stage_log){.index = 6, .from = 3, .stored = 5, .least = BODY});
    assert_int_equal(pr_stage_spill(s), 0);
    assert_int_equal(pr_stage_needs(s), 3);
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(in_store(kv, KV_BODY, ids[i]), i == 0 || i == 4);
        want_body(s, i);
    }
    assert_true(in_store(kv, KV_BODY, "small"));
    pr_stage_remove(s, KV_BODY, sl(ids[1]));
    assert_int_equal(pr_stage_spill(s), 0);
    assert_int_equal(pr_stage_needs(s), 4);
    pr_stage_free(s);

    /* The process has ended: what the store lacks comes back from the log. */
    s = new_stage(kv);
    const struct left_list *l = pr_stage_missing(s);
    assert_int_equal(l->n, 2);
    assert_int_equal(pr_stage_needs(s), 4);
    assert_int_equal(pr_stage_spill(s), 0); /* the log could not be read: the list stays */
    assert_true(l->items[0].index == 4 && l->items[1].index == 5 && pr_slice_eq_str(left_key(&l->items[1]), ids[3]));
    char values[2][BODY];
    body_value(2, values[0]);
    body_value(3, values[1]);
    pr_stage_give_back(s, (struct pr_slice[]){pr_slice(values[0], BODY), pr_slice(values[1], BODY)});
    want_body(s, 2);
    want_body(s, 3);
    uint64_t before, after;
    assert_int_equal(pr_stage_hash(s, sl("none"), &before), 0);
    assert_int_equal(pr_stage_spill(s), 0); /* without a log everything is written */
    assert_int_equal(pr_stage_needs(s), UINT64_MAX);
    struct stage_scan *scan = pr_stage_scan_new(s, sl("none"));
    assert_int_equal(pr_stage_scan_hash(scan, &after), 0);
    pr_stage_scan_free(scan);
    assert_true(before == after);
    pr_stage_remove(s, KV_BODY, sl(ids[2]));
    assert_int_equal(pr_stage_spill(s), 0);
    assert_false(in_store(kv, KV_BODY, ids[2]));
    assert_int_equal(pr_kv_mem_violations(kv), 0);
    pr_stage_free(s);
    kv_close(kv);
}

static void test_random_history(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world w = {.kv = pr_kv_mem_new()};
        pr_rng_init(&w.rng, seed);
        w.stage = new_stage(w.kv);
        for (int round = 0; round < 60; round++) {
            for (uint64_t i = pr_rng_below(&w.rng, 60); i > 0; i--)
                change(&w);
            compare(&w);
            uint64_t before, after;
            assert_int_equal(pr_stage_hash(w.stage, PR_SLICE_LIT("none"), &before), 0);
            switch (pr_rng_below(&w.rng, 4)) {
            case 0:
                assert_int_equal(pr_stage_spill(w.stage), 0);
                break;
            case 1: /* reopened */
                assert_int_equal(pr_stage_spill(w.stage), 0);
                pr_stage_free(w.stage);
                w.stage = new_stage(w.kv);
                break;
            default:
                break;
            }
            assert_int_equal(pr_stage_hash(w.stage, PR_SLICE_LIT("none"), &after), 0);
            assert_true(before == after);
        }
        assert_int_equal(pr_kv_mem_violations(w.kv), 0);
        pr_stage_free(w.stage);
        kv_close(w.kv);
        for (size_t cf = 0; cf < KV_CF_NR; cf++)
            pr_store_table_fini(&w.model[cf]);
    }
}

static unsigned refs_of(struct pr_shared *s) { return atomic_load(&s->refs); }

static void test_twins_are_not_copied(void **state)
{
    (void)state;
    static const char entry[] = "head first second";
    struct kv *kv = pr_kv_mem_new();
    struct stage *s = new_stage(kv);
    struct pr_buf text = {0};
    pr_buf_str(&text, "first");
    struct stage_twin twin = {5, pr_shared_of_buf(&text)};
    pr_stage_offer(s, entry, &twin, 1);
    pr_stage_insert(s, KV_BODY, sl("a"), pr_slice(entry + 5, 5));
    pr_stage_insert(s, KV_BODY, sl("b"), pr_slice(entry + 5, 5));
    pr_stage_insert(s, KV_BODY, sl("elsewhere"), pr_slice(entry + 11, 5));
    pr_stage_insert(s, KV_BODY, sl("longer"), pr_slice(entry + 5, 12));
    pr_stage_offer(s, NULL, NULL, 0);
    pr_stage_insert(s, KV_BODY, sl("later"), pr_slice(entry + 5, 5));
    assert_int_equal(refs_of(twin.body), 3);
    want(s, KV_BODY, "a", "first");
    want(s, KV_BODY, "elsewhere", "secon");
    want(s, KV_BODY, "longer", "first second");
    assert_null(pr_stage_shared_body(s, sl("later")));

    /* A job on its way keeps the body when the row has gone; the store gets it like any other. */
    struct pr_shared *job = pr_stage_shared_body(s, sl("a"));
    assert_ptr_equal(job, twin.body);
    pr_shared_unref(twin.body);
    size_t before = pr_stage_bytes(s);
    pr_stage_remove(s, KV_BODY, sl("a"));
    assert_true(pr_stage_bytes(s) < before);
    assert_int_equal(pr_stage_spill(s), 0);
    assert_int_equal(pr_stage_bytes(s), 0);
    assert_int_equal(refs_of(job), 1);
    assert_null(pr_stage_shared_body(s, sl("b")));
    want(s, KV_BODY, "b", "first");
    assert_true(pr_slice_eq_str(job->bytes, "first"));
    pr_shared_unref(job);
    pr_stage_free(s);
    kv_close(kv);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_short_life_costs_the_store_nothing),
        cmocka_unit_test(test_spill_then_change),
        cmocka_unit_test(test_reading_keeps_rows),
        cmocka_unit_test(test_flows_leave_the_stage),
        cmocka_unit_test(test_dropped_stage_leaves_the_store),
        cmocka_unit_test(test_remove_range),
        cmocka_unit_test(test_bodies_left_to_the_log),
        cmocka_unit_test(test_twins_are_not_copied),
        cmocka_unit_test(test_removed_rows_at_the_front_are_passed_once),
        cmocka_unit_test(test_random_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
