/* What one tenant's loop leaves to others: audit entries, keys, attempts at the provider. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "scheduler/api/audit/retention.h"
#include "scheduler/api/shares.h"
#include "scheduler/domains/key_maker.h"

#include <cmocka.h>

#define S PR_SLICE_LIT

static void add(struct audit *a, struct pr_slice tenant)
{
    sched_audit_add(a, 0, (struct wire_audit){.tenant = tenant, .act = S("suppress")});
}

static void test_audit(void **state)
{
    struct audit *a = sched_audit_new(NULL);
    struct pr_arena arena = {0};
    struct wire_audit *parts;
    (void)state;
    add(a, S(""));
    add(a, S("calm"));
    for (unsigned i = 0; i < 3 * AUDIT_OF_TENANTS_MAX; i++)
        add(a, pr_slice(&"abc"[i % 3], 1));
    assert_int_equal(sched_audit_waiting(a, false, &arena, &parts), AUDIT_OF_TENANTS_MAX + 1);
    assert_true(parts[0].tenant.len == 0 && pr_slice_eq(parts[1].tenant, S("calm")));
    pr_arena_fini(&arena);
    sched_audit_free(a);
}

/* Each line has two parts, and the loop has one part too many. */
static void test_stored_audit(void **state)
{
    enum { N = AUDIT_STORED_MAX + 3 };
    struct pr_arena arena = {0};
    struct pr_row *rows = pr_arena_zalloc(&arena, N * sizeof *rows), *gone;
    (void)state;
    for (size_t i = 0; i < N; i++) {
        rows[i].name = pr_arena_format(&arena, "%zu", i);
        rows[i].audit.line = i / 2;
        rows[i].audit.tenant = pr_slice_str(i < 2 ? "" : i < 4 ? "calm" : "loop");
    }
    assert_int_equal(sched_audit_excess(&(struct audit_rows){rows, N, N}, &arena, &gone), 2);
    assert_true(gone[0].gone && pr_slice_eq(gone[0].name, S("4")) && pr_slice_eq(gone[1].name, S("5")));
    pr_arena_fini(&arena);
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
        cmocka_unit_test(test_stored_audit),
        cmocka_unit_test(test_keys),
        cmocka_unit_test(test_retries_follow_the_schedule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
