/* The parts of a daemon fit into its budget, and are no smaller than usual when memory is ample. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/conf/shares.h"
#include "tests/unit/conf/load_fixture.h"

#define MIB (UINT64_C(1) << 20)

static struct pr_config *with_budget(const char *yaml, uint64_t memory_mib, uint64_t files)
{
    struct pr_config *c = load(yaml);
    c->budget = (struct pr_conf_budget){memory_mib * MIB, files};
    return c;
}

static void test_any_number_of_shards_fits(void **state)
{
    (void)state;
    for (uint64_t mib = 128; mib <= 65536; mib += mib / 4) {
        struct pr_config *c = with_budget("hostname: a.example", mib, 0);
        for (unsigned shards = 1; shards <= 64 && shards <= mib / 32; shards++)
            assert_in_range(pr_shares_scheduler_needs(c, shards), 1, mib * MIB);
        pr_config_unref(c);
    }
}

static void test_ample_memory_changes_nothing(void **state)
{
    (void)state;
    struct pr_config *c = with_budget("hostname: a.example\nconnections: fixed", 8192, 500000);
    struct pr_shard_shares s = pr_shares_of_shard(c, 4);
    assert_int_equal(s.snapshot_bytes, c->queue.snapshot_bytes);
    assert_int_equal(s.trailing_bytes, c->queue.trailing_bytes);
    assert_int_equal(s.memtable_bytes * 4, c->queue.memtable_bytes);
    assert_int_equal(s.cache_bytes * 4, c->queue.cache_bytes);
    assert_true(s.unflushed_bytes > 4 * s.snapshot_bytes);
    assert_int_equal(pr_share_of_ingress(c), c->ingress.memory_bytes);
    assert_int_equal(pr_shares_of_lane(c, 4).connections * 4, c->delivery.connections_max);
    pr_config_unref(c);
}

/* Also if the file names the default. */
static void test_settings_keep_their_meaning(void **state)
{
    (void)state;
    struct pr_config *c = with_budget("queue: {snapshot: 32MiB}\ningress: {limits: {memory: 200MiB}}", 256, 0);
    struct pr_shard_shares s = pr_shares_of_shard(c, 4);
    assert_int_equal(s.snapshot_bytes, 32 * MIB);
    assert_true(s.cache_bytes * 4 < c->queue.cache_bytes);
    assert_true(pr_shares_scheduler_needs(c, 4) > 256 * MIB);
    assert_int_equal(pr_share_of_ingress(c), 200 * MIB);
    pr_config_unref(c);
}

static void test_files_fit(void **state)
{
    (void)state;
    struct pr_config *c = with_budget("hostname: a.example", 0, 768);
    struct pr_lane_shares l = pr_shares_of_lane(c, 2);
    assert_in_range(2 * (l.connections + l.openings), 700, 768);
    assert_true(l.openings > 0 && l.connections > l.openings);
    assert_in_range(12 * pr_shares_of_shard(c, 12).files, 700, 768);
    pr_config_unref(c);
}

static void test_auto_connections_follow_memory_and_files(void **state)
{
    static const struct {
        const char *text;
        unsigned mib, files, connections;
    } rows[] = {
        {"connections: auto", 1024, 0, 2048},
        {"connections: auto", 1024, 900, 600},
        {"delivery: {connections: auto}", 0, 0, 8192},
        {"connections: auto\ndelivery: {connections: 500}", 1024, 0, 500},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct pr_config *c = with_budget(rows[i].text, rows[i].mib, rows[i].files);
        assert_int_equal(2 * pr_shares_of_lane(c, 2).connections, rows[i].connections);
        pr_config_unref(c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_number_of_shards_fits),
        cmocka_unit_test(test_ample_memory_changes_nothing),
        cmocka_unit_test(test_settings_keep_their_meaning),
        cmocka_unit_test(test_files_fit),
        cmocka_unit_test(test_auto_connections_follow_memory_and_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
