/* Determines the leader of a shard from the nodes' messages; the result is the same for any order of these. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "ingress/cluster/shards.h"

enum { NODES = 5, ROUNDS = 20000 };

static void nobody_at_first(void **state)
{
    struct ing_shards t;
    (void)state;
    ing_shards_init(&t);
    assert_int_equal(t.n, 0);
    for (uint32_t s = 0; s < ING_SHARDS_MAX; s++)
        assert_int_equal(t.leader[s], ING_NO_NODE);
    ing_shards_say(&t, 0, &(struct ing_word){.shard = ING_SHARDS_MAX, .term = 1, .leads = true});
    assert_int_equal(t.n, 0);
    /* A shard nobody leads is known all the same. */
    ing_shards_say(&t, 0, &(struct ing_word){.shard = 3});
    assert_int_equal(t.n, 4);
    assert_int_equal(ing_shards_writable(&t), 0);
}

static void views_are_of_the_leader(void **state)
{
    struct ing_shards t;
    (void)state;
    ing_shards_init(&t);
    ing_shards_say(&t, 0, &(struct ing_word){.shard = 0, .term = 5, .leads = true, .admission = 1, .queued = 9, .window = 7});
    ing_shards_say(&t, 1, &(struct ing_word){.shard = 0, .term = 6, .leads = true, .admission = 2, .queued = 4, .window = 8});
    ing_shards_say(&t, 0, &(struct ing_word){.shard = 0, .term = 5, .leads = true, .admission = 4, .queued = 1, .window = 1});
    assert_int_equal(t.views[0].admission, 2);
    assert_int_equal(t.views[0].queued, 4);
    assert_int_equal(t.views[0].window_left, 8);
    ing_shards_busy(&t, 0);
    assert_int_equal(t.views[0].admission, ING_ADMISSION_REFUSE);
    assert_int_equal(ing_shards_writable(&t), 0);
    ing_shards_say(&t, 1, &(struct ing_word){.shard = 0, .term = 6, .leads = true});
    assert_int_equal(ing_shards_writable(&t), 1);
}

/* Elections follow each other while late messages of all nodes still arrive; a model knows the true leader. */
static void never_an_old_leader(void **state)
{
    struct ing_shards t;
    struct pr_rng rng;
    uint64_t term = 1, seen = 0;
    uint64_t led[NODES] = {0}; /* the term each leads in by its own belief; 0: none */
    (void)state;
    pr_rng_init(&rng, 4711);
    ing_shards_init(&t);
    for (unsigned i = 0; i < ROUNDS; i++) {
        uint32_t node = (uint32_t)pr_rng_below(&rng, NODES);
        switch (pr_rng_below(&rng, 8)) {
        case 0:
            led[node] = ++term; /* elected; the others may not know */
            break;
        case 1:
            led[node] = 0;
            break;
        case 2:
            ing_shards_down(&t, node, false);
            break;
        case 3:
            ing_shards_refused(&t, node, 0);
            break;
        default:
            ing_shards_say(&t, node, &(struct ing_word){.shard = 0, .term = led[node], .leads = led[node] > 0});
            seen = PR_MAX(seen, led[node]);
            break;
        }
        if (t.n == 0)
            ing_shards_say(&t, node, &(struct ing_word){.shard = 0});
        uint32_t leader = t.leader[0];
        if (leader != ING_NO_NODE)
            assert_true(t.term[0] == seen && t.views[0].node == leader);
        assert_int_equal(t.views[0].leader, leader != ING_NO_NODE);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_at_first),
        cmocka_unit_test(views_are_of_the_leader),
        cmocka_unit_test(never_an_old_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
