/* What an Idempotency-Key stands for, and for how long. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "ingress/inject/inject_keys.h"

static void test_another_request(void **state)
{
    (void)state;
    struct inject_keys k;
    ing_inject_keys_init(&k, 1);
    assert_true(ing_inject_keys_begin(&k, 7, 100, 0));
    assert_true(ing_inject_keys_begin(&k, 7, 100, 1)); /* repeated while the first is under way */
    assert_false(ing_inject_keys_begin(&k, 7, 101, 2));
    assert_true(ing_inject_keys_begin(&k, 8, 101, 2));
    ing_inject_keys_end(&k, 7, false);
    assert_false(ing_inject_keys_begin(&k, 7, 101, 3));
    ing_inject_keys_end(&k, 7, true);
    assert_false(ing_inject_keys_begin(&k, 7, 101, INJECT_KEY_MS - 1));
    assert_true(ing_inject_keys_begin(&k, 7, 101, INJECT_KEY_MS));
    ing_inject_keys_fini(&k);
}

/* After a refusal the client may correct the request and send it with the same key. */
static void test_nothing_stored(void **state)
{
    (void)state;
    struct inject_keys k;
    ing_inject_keys_init(&k, 1);
    assert_true(ing_inject_keys_begin(&k, 7, 100, 0));
    ing_inject_keys_end(&k, 7, false);
    assert_true(ing_inject_keys_begin(&k, 7, 101, 1));
    ing_inject_keys_fini(&k);
}

static void test_many(void **state)
{
    (void)state;
    struct inject_keys k;
    ing_inject_keys_init(&k, 1);
    assert_true(ing_inject_keys_begin(&k, 0, 1, 0)); /* stays, as it is under way */
    for (uint64_t i = 1; i < INJECT_KEYS_MAX + 10; i++) {
        assert_true(ing_inject_keys_begin(&k, i, i, 0));
        ing_inject_keys_end(&k, i, true);
        assert_true(pr_lru_count(&k.entries) <= INJECT_KEYS_MAX);
    }
    assert_false(ing_inject_keys_begin(&k, 0, 2, 0));
    assert_true(ing_inject_keys_begin(&k, 1, 2, 0));
    assert_false(ing_inject_keys_begin(&k, INJECT_KEYS_MAX, 2, 0));
    ing_inject_keys_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_another_request),
        cmocka_unit_test(test_nothing_stored),
        cmocka_unit_test(test_many),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
