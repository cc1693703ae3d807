/* The cache of answers: ages, bounds, order of use. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/base/buf.h"
#include "common/table/cache.h"

static bool has(struct table_cache *c, const char *key, uint64_t now, const char *value)
{
    bool found;
    struct pr_slice v;
    if (!pr_table_cache_get(c, pr_slice_str(key), now, &found, &v))
        return false;
    assert_int_equal(found, value != NULL);
    assert_true(pr_slice_eq_str(v, value == NULL ? "" : value));
    return true;
}

static void put(struct table_cache *c, const char *key, const char *value, uint64_t now)
{
    pr_table_cache_put(c, pr_slice_str(key), value != NULL, pr_slice_str(value), now);
}

static void test_ages(void **state)
{
    (void)state;
    struct table_cache c;
    pr_table_cache_init(&c, 10, 1000, 100, 7);
    put(&c, "a", "one", 0);
    put(&c, "b", NULL, 0);
    assert_true(has(&c, "a", 99, "one") && has(&c, "b", 99, NULL));
    assert_true(has(&c, "a", 999, "one") && !has(&c, "b", 100, NULL) && !has(&c, "a", 1000, "one"));
    put(&c, "a", "one", 2000);
    put(&c, "a", "two", 2000);
    assert_true(has(&c, "a", 2000, "two"));
    pr_table_cache_clear(&c);
    assert_false(has(&c, "a", 2000, "two"));
    assert_int_equal(c.entries.weight, 0);
}

static void test_bounds(void **state)
{
    (void)state;
    struct table_cache c;
    pr_table_cache_init(&c, 2, 1000, 0, 7);
    put(&c, "a", "1", 0);
    put(&c, "b", "2", 0);
    assert_true(has(&c, "a", 0, "1"));
    put(&c, "c", "3", 0);
    assert_true(has(&c, "a", 0, "1") && has(&c, "c", 0, "3") && !has(&c, "b", 0, "2"));
    put(&c, "d", NULL, 0); /* nothing is kept of what is not there */
    assert_false(has(&c, "d", 0, NULL));
    pr_table_cache_clear(&c);
    pr_table_cache_init(&c, 1000000, 1000, 0, 7);
    struct pr_buf big = {0};
    memset(pr_buf_reserve(&big, 1 << 20), 'x', 1 << 20);
    big.len = 1 << 20;
    for (unsigned i = 0; i < 100; i++) {
        char key[] = {'k', (char)('0' + i / 10), (char)('0' + i % 10), '\0'};
        pr_table_cache_put(&c, pr_slice_str(key), true, pr_buf_slice(&big), 0);
        assert_true(c.entries.weight <= TABLE_CACHE_BYTES_MAX);
    }
    pr_buf_fini(&big);
    pr_table_cache_clear(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ages), cmocka_unit_test(test_bounds)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
