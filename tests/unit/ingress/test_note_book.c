/* Notes as one lane sees them, with a leader that the test plays. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <stdio.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/notes/note_book.h"

enum { SHARD = PR_NOTE_SHARDS_MAX - 1, SENT_MAX = 256 };

struct world {
    struct pr_note_book *book;
    uint64_t term; /* 0: no leader */
    bool no_shards;
    char asked[SENT_MAX][PR_NOTE_KEY_MAX + 1];
    struct pr_note_item learned[SENT_MAX];
    size_t n_asked, n_learned;
    pr_mono now;
};

static uint32_t on_shard(void *data, struct pr_slice key)
{
    (void)key;
    return ((struct world *)data)->no_shards ? UINT32_MAX : SHARD;
}

static bool on_leader(void *data, uint32_t shard, uint64_t *ret_term)
{
    const struct world *w = data;
    *ret_term = w->term;
    return shard == SHARD && w->term != 0;
}

static void on_send(void *data, uint32_t shard, uint64_t term, const struct pr_slice *asked, size_t n_asked,
                    const struct pr_note_item *learned, size_t n_learned)
{
    struct world *w = data;
    assert_int_equal(shard, SHARD);
    assert_int_equal(term, w->term);
    assert_true(n_asked + n_learned > 0 && n_asked <= PR_NOTE_BATCH && n_learned <= PR_NOTE_BATCH);
    for (size_t i = 0; i < n_asked; i++, w->n_asked++)
        memcpy(w->asked[w->n_asked], asked[i].ptr, asked[i].len);
    for (size_t i = 0; i < n_learned; i++)
        w->learned[w->n_learned++] = learned[i]; /* used only before the next change */
}

enum { WAIT_MS = 1000, AGAIN_MS = 500 };

static struct world *world_with(const struct pr_note_rules *rules)
{
    static const struct pr_note_ops ops = {on_shard, on_leader, on_send};
    struct world *w = pr_new(struct world);
    w->term = 7;
    w->now.ms = 1000;
    w->book = pr_note_book_new(&ops, w, rules, 1);
    return w;
}

static struct world *world_new(size_t entries_max) { return world_with(&(struct pr_note_rules){entries_max, WAIT_MS, 0}); }

static void world_free(struct world *w)
{
    pr_note_book_free(w->book);
    pr_free(w);
}

static void flush(struct world *w)
{
    memset(w->asked, 0, sizeof w->asked);
    w->n_asked = w->n_learned = 0;
    pr_note_flush(w->book, w->now);
}

static void pass(struct world *w, uint64_t ms)
{
    w->now.ms += ms;
    pr_note_tick(w->book, w->now);
    flush(w);
}

static void answer(struct world *w, const char *key, const char *value, uint64_t age_ms, uint64_t left_ms)
{
    const struct pr_note_item x = {pr_slice_str(key), pr_slice_str(value), age_ms, left_ms};
    pr_note_answers(w->book, SHARD, &x, 1, w->now);
}

static void on_answered(struct pr_note_ask *ask) { ++*(unsigned *)ask->owner; }

static enum pr_note_state ask(struct world *w, struct pr_note_ask *a, const char *key, unsigned *answered)
{
    *a = (struct pr_note_ask){.answered = on_answered, .owner = answered};
    return pr_note_ask(w->book, a, pr_slice_str(key), w->now);
}

static void test_ask(void **state)
{
    (void)state;
    struct world *w = world_new(10);
    struct pr_note_ask a, b;
    unsigned n = 0;
    assert_int_equal(ask(w, &a, "k", &n), PR_NOTE_WAIT);
    assert_int_equal(ask(w, &b, "k", &n), PR_NOTE_WAIT);
    flush(w);
    assert_int_equal(w->n_asked, 1); /* for both */
    assert_string_equal(w->asked[0], "k");
    answer(w, "k", "v", 5000, 60000);
    assert_int_equal(n, 2);
    assert_int_equal(b.state, PR_NOTE_FOUND);
    assert_true(pr_slice_eq_str(b.value, "v") && b.age_ms == 5000 && b.left_ms == 60000);
    /* A moment later it is still known, and older. */
    pass(w, 1000);
    assert_int_equal(ask(w, &a, "k", &n), PR_NOTE_FOUND);
    assert_true(a.age_ms == 6000 && a.left_ms == 59000);
    pass(w, PR_NOTE_FRESH_MS);
    assert_int_equal(ask(w, &a, "k", &n), PR_NOTE_WAIT);
    flush(w);
    answer(w, "k", "", 0, 0);
    assert_int_equal(a.state, PR_NOTE_NONE);
    answer(w, "stranger", "v", 0, 1000); /* nobody has asked */
    assert_int_equal(n, 3);
    world_free(w);
}

static void test_nobody_answers(void **state)
{
    (void)state;
    struct world *w = world_new(10);
    struct pr_note_ask a, gone;
    unsigned n = 0;
    w->term = 0;
    assert_int_equal(ask(w, &a, "k", &n), PR_NOTE_WAIT);
    assert_int_equal(ask(w, &gone, "k", &n), PR_NOTE_WAIT);
    pass(w, WAIT_MS - 1);
    assert_int_equal(w->n_asked, 0);
    assert_int_equal(n, 0);
    pr_note_cancel(w->book, &gone);
    pass(w, 1);
    assert_int_equal(n, 1);
    assert_int_equal(a.state, PR_NOTE_UNKNOWN);
    /* No node has been heard yet. */
    w->no_shards = true;
    assert_int_equal(ask(w, &a, "new", &n), PR_NOTE_UNKNOWN);
    assert_int_equal(n, 1);
    world_free(w);
}

static void test_learn(void **state)
{
    (void)state;
    struct world *w = world_new(10);
    struct pr_note_ask a;
    unsigned n = 0;
    pr_note_learn(w->book, PR_SLICE_LIT("k"), PR_SLICE_LIT("old"), 60000, w->now);
    pr_note_learn(w->book, PR_SLICE_LIT("k"), PR_SLICE_LIT("v"), 60000, w->now);
    assert_int_equal(ask(w, &a, "k", &n), PR_NOTE_FOUND);
    assert_true(pr_slice_eq_str(a.value, "v"));
    flush(w);
    assert_int_equal(w->n_learned, 1);
    assert_true(pr_slice_eq_str(w->learned[0].value, "v") && w->learned[0].left_ms == 60000);
    answer(w, "k", "older", 0, 1000); /* asked before */
    assert_int_equal(ask(w, &a, "k", &n), PR_NOTE_FOUND);
    assert_true(pr_slice_eq_str(a.value, "v"));
    /* A new leader may not have it. */
    w->term++;
    pass(w, 3000);
    pass(w, 100);
    assert_int_equal(w->n_learned, 0); /* once only */
    w->term++;
    pr_note_tick(w->book, w->now);
    flush(w);
    assert_int_equal(w->n_learned, 1);
    assert_true(w->learned[0].age_ms == 3100 && w->learned[0].left_ms == 56900);
    /* The same if something else is sent before the next tick. */
    w->term++;
    pr_note_learn(w->book, PR_SLICE_LIT("other"), PR_SLICE_LIT("v"), 60000, w->now);
    flush(w);
    assert_int_equal(w->n_learned, 2);
    pass(w, PR_NOTE_RESEND_MS);
    w->term++;
    pass(w, 100);
    assert_int_equal(w->n_learned, 0);
    /* Forgotten. */
    pr_note_learn(w->book, PR_SLICE_LIT("k"), PR_SLICE_LIT(""), 0, w->now);
    assert_int_equal(ask(w, &a, "k", &n), PR_NOTE_NONE);
    flush(w);
    assert_int_equal(w->learned[0].left_ms, 0);
    world_free(w);
}

/* The answer was lost with the leader. */
static void test_asked_again(void **state)
{
    (void)state;
    struct world *w = world_new(10);
    struct pr_note_ask a;
    unsigned n = 0;
    assert_int_equal(ask(w, &a, "k", &n), PR_NOTE_WAIT);
    flush(w);
    w->term++;
    pass(w, 100);
    assert_int_equal(w->n_asked, 1);
    answer(w, "k", "v", 0, 1000);
    assert_int_equal(n, 1);
    world_free(w);
}

static void test_bounds(void **state)
{
    (void)state;
    struct world *w = world_new(100);
    struct pr_note_ask a;
    unsigned n = 0;
    char key[300], value[2000];
    memset(key, 'k', sizeof key);
    memset(value, 'v', sizeof value);
    pr_note_learn(w->book, pr_slice(key, sizeof key), pr_slice(value, sizeof value), 1000, w->now);
    flush(w);
    assert_int_equal(w->learned[0].key.len, PR_NOTE_KEY_MAX);
    assert_int_equal(w->learned[0].value.len, PR_NOTE_VALUE_MAX);
    /* More than it may remember: all are sent, and the first ones make room. */
    for (unsigned i = 0; i < 200; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "k%u", i);
        pr_note_learn(w->book, pr_slice_str(name), PR_SLICE_LIT("v"), 1000, w->now);
        if (i % 50 == 49) {
            flush(w);
            assert_int_equal(w->n_learned, 50);
        }
    }
    assert_int_equal(ask(w, &a, "k199", &n), PR_NOTE_FOUND);
    assert_int_equal(ask(w, &a, "k0", &n), PR_NOTE_WAIT);
    pr_note_cancel(w->book, &a);
    world_free(w);
}

static void keep(struct world *w, const char *home, const char *key, const char *value, uint64_t left_ms)
{
    assert_true(pr_note_keep(w->book, pr_slice_str(home), &(struct pr_note_item){pr_slice_str(key), pr_slice_str(value), 0, left_ms}, w->now));
}

static void test_kept_until_it_comes_back(void **state)
{
    (void)state;
    struct world *w = world_with(&(struct pr_note_rules){1, 10000, AGAIN_MS});
    w->no_shards = true;
    keep(w, "home", "k", "1", 60000);
    keep(w, "", "shared", "a", 60000);
    keep(w, "", "short", "a", 3 * AGAIN_MS);
    w->no_shards = false;
    pass(w, AGAIN_MS);
    assert_true(w->n_learned == 3 && w->n_asked == 0);
    pass(w, AGAIN_MS);
    assert_true(w->n_learned == 0 && w->n_asked == 3);
    answer(w, "k", "0", 0, 60000);      /* only this lane writes it, so another value is an older one */
    answer(w, "shared", "b", 0, 60000); /* another lane has written it later */
    pass(w, AGAIN_MS);
    assert_true(w->n_learned == 1 && w->n_asked == 0 && pr_slice_eq_str(w->learned[0].value, "1"));
    assert_int_equal(pr_note_book_counts(w->book).kept, 1);
    keep(w, "home", "k", "2", 60000);
    answer(w, "k", "1", 0, 60000);
    assert_int_equal(pr_note_book_counts(w->book).kept, 1);
    answer(w, "k", "2", 0, 60000);
    assert_int_equal(pr_note_book_counts(w->book).kept, 0);
    world_free(w);
}

static void test_questions_are_repeated(void **state)
{
    (void)state;
    struct world *w = world_with(&(struct pr_note_rules){1, 10000, AGAIN_MS});
    struct pr_note_ask a;
    unsigned n = 0;
    assert_int_equal(ask(w, &a, "k", &n), PR_NOTE_WAIT);
    for (unsigned i = 0; i < 3; i++) {
        pass(w, AGAIN_MS);
        assert_int_equal(w->n_asked, 1);
    }
    pass(w, 10000);
    assert_true(n == 1 && a.state == PR_NOTE_UNKNOWN);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ask),         cmocka_unit_test(test_nobody_answers), cmocka_unit_test(test_learn),
        cmocka_unit_test(test_asked_again), cmocka_unit_test(test_bounds),
        cmocka_unit_test(test_kept_until_it_comes_back), cmocka_unit_test(test_questions_are_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
