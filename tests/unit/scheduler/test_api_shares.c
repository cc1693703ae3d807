/* What one tenant's loop leaves to others: audit entries, keys, attempts at the provider. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "scheduler/api/shares.h"
#include "scheduler/domains/key_maker.h"

#include <cmocka.h>

#define S PR_SLICE_LIT

static void test_audit(void **state)
{
    struct audit *a = sched_audit_new(NULL);
    struct pr_buf list = {0};
    size_t n = 0;
    (void)state;
    sched_audit_add(a, S(""), S("operator"), "suspend", S("x"), S(""), 200);
    sched_audit_add(a, S("calm"), S("calm"), "suppress", S("x"), S(""), 200);
    for (unsigned i = 0; i < 3 * AUDIT_OF_TENANTS_MAX; i++)
        sched_audit_add(a, pr_slice(&"abc"[i % 3], 1), S("loop"), "suppress", S("x"), S(""), 200);
    sched_audit_write(a, &list);
    for (size_t i = 1; i < list.len; i++)
        n += list.ptr[i] == '{';
    assert_int_equal(n, AUDIT_OF_TENANTS_MAX + 1);
    assert_non_null(strstr(pr_buf_cstr(&list), "operator"));
    assert_non_null(strstr(pr_buf_cstr(&list), "calm"));
    pr_buf_fini(&list);
    sched_audit_free(a);
}

/* A closed key maker counts the requests, but generates nothing. */
static void test_keys(void **state)
{
    struct key_maker *m = sched_key_maker_new(NULL);
    struct pr_arena arena = {0};
    struct cust_key key;
    unsigned refused = 0;
    (void)state;
    sched_key_maker_close(m);
    for (unsigned i = 0; i < 1000; i++)
        refused += sched_key_maker_make(m, S("loop"), 2048, &arena, &key) == PR_EDENIED;
    assert_in_range(refused, 800, 950);
    assert_int_equal(sched_key_maker_make(m, S("calm"), 2048, &arena, &key), PR_ECLOSED);
    assert_int_equal(sched_key_maker_make(m, S(""), 2048, &arena, &key), PR_ECLOSED);
    pr_arena_fini(&arena);
    sched_key_maker_free(m);
}

static void test_retries_follow_the_schedule(void **state)
{
    uint64_t intervals_ms[] = {100, 1000};
    const struct pr_config c = {.queue = {.retry_ms = intervals_ms, .n_retry = 2}};
    struct api_row row = {.envelope.timing.release = {5000}, .attempts = 1};
    (void)state;
    for (pr_wall now = {5000}; now.ms < 7200; now.ms++)
        row.attempts += sched_shares_admit_retry(&c, &row, now);
    assert_int_equal(row.attempts, 4 + 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_audit),
        cmocka_unit_test(test_keys),
        cmocka_unit_test(test_retries_follow_the_schedule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
