/* The book's corners; its behaviour over time is tests/sim/sim_rates.c. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "ingress/cluster/rate_book.h"

static uint32_t on_shard(void *data, struct pr_slice name)
{
    (void)data;
    (void)name;
    return ING_HOMES_MAX - 1;
}

static bool on_tally(void *data, uint32_t shard, uint64_t *ret_term)
{
    (void)data;
    (void)shard;
    *ret_term = 0;
    return false;
}

static void on_send(void *data, uint32_t shard, uint64_t term, pr_mono now, const struct ing_rate_item *items, size_t n)
{
    (void)data;
    (void)shard;
    (void)term;
    (void)now;
    (void)items;
    (void)n;
    fail_msg("nobody is there");
}

static void on_decided(void *data, struct ing_rate_ask *ask)
{
    (void)ask;
    ++*(unsigned *)data;
}

/* The last of all shards, while it has no leader. */
static void test_last_shard(void **state)
{
    (void)state;
    static const struct ing_rate_ops ops = {on_shard, on_tally, on_send, on_decided};
    static const struct ing_rate_rule rule = {.limit = {5, 1000, 5}};
    const struct ing_rate_match match = {&rule, PR_SLICE_LIT("messages client 192.0.2.1")};
    unsigned decided = 0;
    struct ing_rate_book *b = ing_rate_book_new(&ops, &decided, 10, 1);
    struct ing_rate_ask ask;
    ing_rate_ask_init(&ask);
    ing_rate_need(b, &ask, &match, 1, 1, false, (pr_mono){1000});
    assert_int_equal(ing_rate_take(b, &ask, (pr_mono){1000}), ING_RATE_WAIT);
    ing_rate_flush(b, (pr_mono){1000});
    ing_rate_tick(b, (pr_mono){1000 + ING_RATE_WAIT_MS});
    assert_int_equal(decided, 1);
    assert_int_equal(ask.verdict, ING_RATE_OK);
    ing_rate_book_free(b);
}

/* ---- with a tally that answers ---- */

struct tally {
    struct pr_buckets *buckets;
    struct ing_rate_answer answers[ING_RATE_BATCH];
    size_t n;
    unsigned decided;
};

static bool on_good_tally(void *data, uint32_t shard, uint64_t *ret_term)
{
    (void)data;
    *ret_term = 1;
    return shard == ING_HOMES_MAX - 1;
}

/* As scheduler/gate/rate_count.c. */
static void on_question(void *data, uint32_t shard, uint64_t term, pr_mono now, const struct ing_rate_item *items, size_t n)
{
    struct tally *t = data;
    (void)shard;
    (void)term;
    for (size_t i = 0; i < n; i++) {
        const struct ing_rate_item *it = &items[i];
        struct ing_rate_answer *a = &t->answers[t->n];
        if (it->back > 0)
            pr_buckets_give(t->buckets, now, it->name, it->back);
        if (!it->asks)
            continue;
        *a = (struct ing_rate_answer){.name = it->name};
        if (it->first > 0 || it->ahead > 0)
            a->granted = pr_buckets_take(t->buckets, now, it->name, &it->limit, it->first, it->all, it->ahead, &a->wait_ms);
        a->level = pr_buckets_level(t->buckets, now, it->name);
        t->n++;
    }
}

static void on_told(void *data, struct ing_rate_ask *ask)
{
    (void)ask;
    ((struct tally *)data)->decided++;
}

static enum ing_rate_verdict ask_for(struct ing_rate_book *b, struct tally *t, uint64_t amount, bool look, pr_mono now)
{
    static const struct ing_rate_rule rule = {.limit = {1024, 2000, 1024}};
    const struct ing_rate_match match = {&rule, PR_SLICE_LIT("bytes client 192.0.2.1")};
    struct ing_rate_ask ask;
    ing_rate_ask_init(&ask);
    ing_rate_need(b, &ask, &match, 1, amount, look, now);
    if (ing_rate_take(b, &ask, now) != ING_RATE_WAIT)
        return ask.verdict;
    for (unsigned before = t->decided, turns = 0; t->decided == before; turns++) {
        assert_true(turns < 5);
        t->n = 0;
        ing_rate_flush(b, now);
        ing_rate_answered(b, ING_HOMES_MAX - 1, 1, now, t->answers, t->n, now);
    }
    return ask.verdict;
}

/* What MAIL only checked in advance must not block the message itself, even if it is larger than announced or than the burst. */
static void test_larger_than_announced(void **state)
{
    (void)state;
    static const struct ing_rate_ops ops = {on_shard, on_good_tally, on_question, on_told};
    static const uint64_t announced[] = {1, 500, 1000};
    for (size_t i = 0; i < PR_ARRAY_LEN(announced); i++) {
        struct tally t = {.buckets = pr_buckets_new(10, 1)};
        struct ing_rate_book *b = ing_rate_book_new(&ops, &t, 10, 1);
        pr_mono now = {1000};
        assert_int_equal(ask_for(b, &t, announced[i], true, now), ING_RATE_OK);
        assert_int_equal(ask_for(b, &t, 2900, false, now), ING_RATE_OK);
        /* That was all, and more. */
        assert_int_equal(ask_for(b, &t, 10, false, now), ING_RATE_REFUSED);
        ing_rate_book_free(b);
        pr_buckets_free(t.buckets);
    }
}

/* However late the answer is, and although the book sees only after the question that the leader is new. */
static void test_one_message_counts_once(void **state)
{
    (void)state;
    static const struct ing_rate_ops ops = {on_shard, on_good_tally, on_question, on_told};
    static const struct ing_rate_rule rule = {.limit = {4, 3600000, 4}};
    const struct ing_rate_match match = {&rule, PR_SLICE_LIT("messages client 192.0.2.1")};
    for (uint64_t delay = 1; delay < ING_RATE_WAIT_MS; delay += 50) {
        struct tally t = {.buckets = pr_buckets_new(10, 1)};
        struct ing_rate_book *b = ing_rate_book_new(&ops, &t, 10, 1);
        struct ing_rate_ask ask;
        pr_mono now = {1000};
        ing_rate_ask_init(&ask);
        ing_rate_need(b, &ask, &match, 1, 1, false, now);
        assert_int_equal(ing_rate_take(b, &ask, now), ING_RATE_WAIT);
        ing_rate_flush(b, now);
        while (now.ms < 1000 + delay)
            ing_rate_tick(b, now = pr_mono_add(now, 1));
        assert_int_equal(t.n, 1 + delay / ING_RATE_RETRY_MS);
        for (size_t i = 0; i < t.n; i++)
            ing_rate_answered(b, ING_HOMES_MAX - 1, 1, (pr_mono){1000 + i * ING_RATE_RETRY_MS}, &t.answers[i], 1, now);
        ing_rate_flush(b, now);
        assert_int_equal(ask.verdict, ING_RATE_OK);
        assert_int_equal(pr_buckets_level(t.buckets, now, match.name), 1);
        ing_rate_ask_init(&ask);
        ing_rate_need(b, &ask, &match, 1, 1, false, now);
        assert_int_equal(ing_rate_take(b, &ask, now), ING_RATE_WAIT); /* no refusal of a repeated question is remembered */
        ing_rate_cancel(b, &ask);
        ing_rate_book_free(b);
        pr_buckets_free(t.buckets);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_last_shard), cmocka_unit_test(test_larger_than_announced),
                                       cmocka_unit_test(test_one_message_counts_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
