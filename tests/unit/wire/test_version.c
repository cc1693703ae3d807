/* Which versions work together, and the level of a cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/wire/messages.h"
#include "common/wire/version.h"

static void test_supported(void **state)
{
    (void)state;
    assert_true(pr_wire_version_supported(WIRE_VERSION));
    assert_true(pr_wire_version_supported(WIRE_VERSION_OLDEST));
    assert_false(pr_wire_version_supported(WIRE_VERSION + 1));
    assert_false(pr_wire_version_supported(WIRE_VERSION_OLDEST - 1));
    assert_false(pr_wire_version_supported(0));
    assert_false(pr_wire_version_supported(UINT32_MAX));
}

static void test_level(void **state)
{
    (void)state;
    static const struct {
        uint32_t present, levels[4];
        size_t n;
        uint32_t want;
    } rows[] = {
        {0, {0}, 0, 0},          /* nobody yet */
        {0, {3}, 1, 3},          /* alone */
        {1, {3, 2, 3}, 3, 2},    /* the least */
        {1, {3, 1, 3}, 3, 1},    /* one is not upgraded */
        {1, {3, 0, 3}, 3, 1},    /* one was never heard */
        {2, {3, 1, 3}, 3, 2},    /* never falls */
        {2, {0}, 0, 2},
        {3, {4, 4, 4, 4}, 4, 4}, /* all are */
        {0, {UINT32_MAX, 1}, 2, 1},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        assert_int_equal(pr_wire_cluster_level(rows[i].present, rows[i].levels, rows[i].n), rows[i].want);
    enum { OLDEST = WIRE_LEVEL_OLDEST };
    assert_true(pr_wire_level_admits(OLDEST, OLDEST));
    assert_true(pr_wire_level_admits(OLDEST, OLDEST + 1));
    assert_false(pr_wire_level_admits(OLDEST + 1, OLDEST));
    assert_false(pr_wire_level_admits(OLDEST - 1, OLDEST - 1));
    /* A stopped cluster of an older release starts when its members have said that they are upgraded. */
    assert_false(pr_wire_level_runs_beside(OLDEST - 1, 0));
    assert_true(pr_wire_level_runs_beside(OLDEST - 1, OLDEST));
    assert_true(pr_wire_level_runs_beside(OLDEST, 0));
    assert_false(pr_wire_level_runs_beside(OLDEST, OLDEST - 1));
}

static struct wire_msg round_trip(const struct wire_msg *in, struct pr_arena *arena)
{
    struct wire_msg out;
    struct pr_buf header = {0};
    pr_wire_encode(in, &header, NULL);
    assert_int_equal(pr_wire_decode(pr_buf_slice(&header), (struct pr_slice){NULL, 0}, arena, &out), 0);
    pr_buf_fini(&header);
    return out;
}

static void test_on_the_wire(void **state)
{
    (void)state;
    struct pr_arena arena = {0};
    struct wire_msg hello = {.type = WIRE_HELLO, .hello = {.role = WIRE_ROLE_INGRESS, .node_id = PR_SLICE_LIT("n"), .boot_id = 1}};
    struct wire_msg ok = {.type = WIRE_HELLO_OK, .hello_ok = {.node_id = PR_SLICE_LIT("n"), .boot_id = 1}};
    /* If no version is set, the message has our own. */
    struct wire_msg h = round_trip(&hello, &arena), o = round_trip(&ok, &arena);
    assert_int_equal(h.hello.version, WIRE_VERSION);
    assert_int_equal(h.hello.feature_level, WIRE_FEATURE_LEVEL);
    assert_int_equal(o.hello_ok.version, WIRE_VERSION);
    assert_int_equal(o.hello_ok.feature_level, WIRE_FEATURE_LEVEL);
    /* Another version can be read far enough to be refused. */
    hello.hello.version = ok.hello_ok.version = 99;
    hello.hello.feature_level = ok.hello_ok.feature_level = 7;
    h = round_trip(&hello, &arena);
    o = round_trip(&ok, &arena);
    assert_int_equal(h.hello.version, 99);
    assert_int_equal(h.hello.feature_level, 7);
    assert_int_equal(o.hello_ok.version, 99);
    assert_int_equal(o.hello_ok.feature_level, 7);
    pr_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_supported),
        cmocka_unit_test(test_level),
        cmocka_unit_test(test_on_the_wire),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
