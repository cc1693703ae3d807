/* A command that one member of the cluster does not know would stop that member, so it is not proposed before all members know it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/alloc.h"
#include "common/wire/version.h"
#include "scheduler/shard/shard_internal.h"

#include <cmocka.h>

static void to_peer(void *data, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame)
{
    (void)data;
    (void)to;
    (void)channel;
    (void)shard;
    (void)frame;
}

static void test_level(void **state)
{
    struct shard *s = pr_new(struct shard);
    (void)state;
    assert_true(sched_shard_may_use(s, WIRE_FEATURE_LEVEL)); /* alone */
    s->o.to_peer = to_peer;
    assert_false(sched_shard_may_use(s, WIRE_FEATURE_LEVEL)); /* no record yet */
    s->map = sched_cluster_map_new(
        &(struct wire_cluster){.cluster_id = 1, .revision = 1, .n_homes = 1, .feature_level = WIRE_LEVEL_OLDEST});
    assert_true(sched_shard_may_use(s, WIRE_LEVEL_OLDEST));
    assert_false(sched_shard_may_use(s, WIRE_LEVEL_OLDEST + 1));
    sched_cluster_map_unref(s->map);
    pr_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_level)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
