/* The LRU cache against an array with a time of last use for each key, with seeds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/lru.h"
#include "common/base/rng.h"

enum { KEYS = 16, SEEDS = 4, STEPS = 3000, WEIGHT_MAX = 5 };
enum action { ADD, GET, REMOVE, SET_WEIGHT, PIN, TOUCH, TRIM, TRIM_IDLE, ACTION_NR };

struct entry {
    unsigned key;
    size_t *alive;
};

struct world {
    struct pr_lru lru;
    size_t alive;
    uint64_t now;
    struct expected {
        struct entry *entry;
        uint64_t used; /* 0: absent or pinned */
        size_t weight;
    } of[KEYS];
};

/* One is empty, and each is a prefix of the next. */
static struct pr_slice name_of(unsigned key) { return pr_slice("ab\0defghijklmnop", key); }

static void release(void *entry) { --*((struct entry *)entry)->alive; }

static bool is_busy(const void *entry) { return ((const struct entry *)entry)->key % 3 == 0; }

static struct expected *used_after(struct world *w, uint64_t time)
{
    struct expected *first = NULL;
    for (struct expected *x = w->of; x < w->of + KEYS; x++)
        if (x->used > time && (first == NULL || x->used < first->used))
            first = x;
    return first;
}

static size_t total_weight(const struct world *w)
{
    size_t sum = 0;
    for (unsigned key = 0; key < KEYS; key++)
        sum += w->of[key].weight;
    return sum;
}

static void add(struct world *w, unsigned key, size_t extra_bytes)
{
    struct entry *e = pr_lru_add(&w->lru, name_of(key), sizeof *e + extra_bytes);
    assert_null(e->alive);
    memset(e, 0xff, sizeof *e + extra_bytes);
    *e = (struct entry){key, &w->alive};
    w->alive++;
    w->of[key] = (struct expected){e, w->now, 1};
}

static void trim(struct world *w, size_t weight_max, bool spare_busy)
{
    uint64_t time = 0;
    for (struct expected *x; total_weight(w) > weight_max && (x = used_after(w, time)) != NULL;) {
        time = x->used;
        if (!spare_busy || !is_busy(x->entry))
            *x = (struct expected){0};
    }
    pr_lru_trim(&w->lru, weight_max, spare_busy ? is_busy : NULL);
}

static void step(struct world *w, struct pr_rng *rng)
{
    unsigned key = (unsigned)pr_rng_below(rng, KEYS);
    enum action action = (enum action)pr_rng_below(rng, ACTION_NR);
    struct expected *x = &w->of[key];
    w->now++;
    if (action == GET) {
        assert_ptr_equal(pr_lru_get(&w->lru, name_of(key)), x->entry);
        x->used = x->used == 0 ? 0 : w->now;
    } else if (action == REMOVE) {
        pr_lru_remove(&w->lru, x->entry);
        *x = (struct expected){0};
    } else if (action == ADD || x->entry == NULL) {
        add(w, key, pr_rng_below(rng, KEYS));
    } else if (action == SET_WEIGHT) {
        x->weight = pr_rng_below(rng, WEIGHT_MAX);
        pr_lru_set_weight(&w->lru, x->entry, x->weight);
    } else if (action == PIN) {
        pr_lru_pin(x->entry);
        x->used = 0;
    } else if (action == TOUCH) {
        pr_lru_touch(&w->lru, x->entry);
        x->used = w->now;
    } else {
        trim(w, pr_rng_below(rng, KEYS + WEIGHT_MAX), action == TRIM_IDLE);
    }
}

static void compare(struct world *w)
{
    const struct entry *previous = NULL;
    size_t count = 0;
    for (unsigned key = 0; key < KEYS; key++) {
        const struct entry *e = w->of[key].entry;
        assert_ptr_equal(pr_lru_peek(&w->lru, name_of(key)), e);
        assert_true(e == NULL || pr_slice_eq(pr_lru_key(e), name_of(key)));
        count += e != NULL;
    }
    for (const struct expected *x = used_after(w, 0); x != NULL; x = used_after(w, x->used)) {
        assert_ptr_equal(pr_lru_newer(&w->lru, previous), x->entry);
        assert_ptr_equal(pr_lru_older(&w->lru, x->entry), previous);
        previous = x->entry;
    }
    assert_null(pr_lru_newer(&w->lru, previous));
    assert_ptr_equal(pr_lru_older(&w->lru, NULL), previous);
    assert_int_equal(pr_lru_count(&w->lru), count);
    assert_int_equal(w->alive, count);
    assert_int_equal(w->lru.weight, total_weight(w));
}

static void agrees_with_the_oracle(void **state)
{
    struct world w = {.now = 0};
    (void)state;
    pr_lru_init(&w.lru, 1, release);
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct pr_rng rng;
        print_message("seed %u\n", seed);
        pr_rng_init(&rng, seed);
        for (unsigned i = 0; i < STEPS; i++) {
            step(&w, &rng);
            compare(&w);
        }
        pr_lru_clear(&w.lru);
        memset(w.of, 0, sizeof w.of);
        compare(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(agrees_with_the_oracle)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
