/* The limit of frames for each process, and for all processes of a key. */
#include "common/net/bus/flood.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

enum { LIMIT = 100, NOW = 5000 };

/* Each frame comes from another lane. Returns how many have passed. */
static unsigned offer(struct pr_flood *f, unsigned process, unsigned frames, uint64_t now_ms)
{
    unsigned passed = 0;
    for (unsigned i = 0; i < frames; i++) {
        char id[64];
        (void)snprintf(id, sizeof id, "d:a-name-of-16-oct:%016x:%u:1%s", process, i, i % 2 == 0 ? "" : ":bulk");
        passed += pr_flood_admits(f, pr_slice_str(id), LIMIT, now_ms);
    }
    return passed;
}

static void test_a_process_that_floods_leaves_the_others_their_limit(void **state)
{
    struct pr_flood f = {0};
    (void)state;
    assert_int_equal(offer(&f, 1, 100 * LIMIT, NOW), LIMIT);
    assert_int_equal(offer(&f, 2, LIMIT, NOW), LIMIT);
    assert_int_equal(offer(&f, 1, LIMIT, NOW + 500), LIMIT / 2);
    pr_flood_fini(&f);
}

static void test_invented_names_have_a_limit_too(void **state)
{
    struct pr_flood f = {0};
    unsigned passed = 0;
    (void)state;
    for (unsigned process = 0; process < 3 * FLOOD_PROCESSES_MAX; process++)
        passed += offer(&f, process, 1, NOW);
    assert_int_equal(passed, FLOOD_KEY_TIMES * LIMIT);
    assert_int_equal(pr_map_count(&f.processes), FLOOD_PROCESSES_MAX);
    assert_int_equal(offer(&f, UINT32_MAX, LIMIT, NOW + 1000), LIMIT);
    assert_int_equal(pr_map_count(&f.processes), 1);
    pr_flood_fini(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_process_that_floods_leaves_the_others_their_limit),
        cmocka_unit_test(test_invented_names_have_a_limit_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
