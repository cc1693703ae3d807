/* A command that one member of the cluster does not know would stop that member, so it is not proposed before all members know it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/alloc.h"
#include "common/wire/version.h"
#include "scheduler/shard/admin/shard_admin.h"

#include <cmocka.h>

static void to_peer(void *data, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame)
{
    (void)data;
    (void)to;
    (void)channel;
    (void)shard;
    (void)frame;
}

/* The leader's answer to a request that names no message. */
static int answer(struct shard *s, enum admin_action action)
{
    struct admin_request *r = sched_admin_request_new(action);
    r->selection.end = UINT64_MAX; /* this shard has no clock */
    sched_shard_on_admin(s, r);
    assert_true(r->done);
    int status = r->status;
    sched_admin_request_unref(r);
    return status;
}

static void test_level(void **state)
{
    static const enum admin_action guarded[] = {ADMIN_BOUNCE, ADMIN_REDIRECT, ADMIN_REQUEUE};
    struct shard *s = pr_new(struct shard);
    struct wire_cluster c = {.cluster_id = 1, .revision = 1, .n_homes = 1};
    (void)state;
    s->leading = true;
    for (size_t i = 0; i < PR_ARRAY_LEN(guarded); i++) {
        s->o.to_peer = NULL;
        assert_int_equal(answer(s, guarded[i]), 0); /* alone */
        s->o.to_peer = to_peer;
        assert_int_equal(answer(s, guarded[i]), PR_EVERSION); /* no record yet */
        for (uint32_t level = 0; level <= WIRE_FEATURE_LEVEL; level++) {
            c.feature_level = level;
            s->map = sched_cluster_map_new(&c);
            assert_int_equal(answer(s, guarded[i]), level < WIRE_LEVEL_REPLACE ? PR_EVERSION : 0);
            assert_int_equal(answer(s, ADMIN_HOLD), 0); /* older than levels are */
            sched_cluster_map_unref(s->map);
            s->map = NULL;
        }
    }
    pr_free(s);
}

/* A leader that does not know of limits set by hand would exceed them. */
static void test_limits(void **state)
{
    struct shard *s = pr_new(struct shard);
    struct wire_cluster c = {.cluster_id = 1, .revision = 1, .n_homes = 1, .feature_level = WIRE_LEVEL_LIMITS - 1};
    (void)state;
    s->leading = true;
    s->o.to_peer = to_peer;
    s->map = sched_cluster_map_new(&c);
    struct admin_request *r = sched_admin_request_new(ADMIN_SUSPEND);
    r->suspension.of = SUSPENSION_OF_LIMITS;
    sched_shard_on_admin(s, r);
    assert_true(r->done && r->status == PR_EVERSION);
    sched_admin_request_unref(r);
    sched_cluster_map_unref(s->map);
    pr_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_level), cmocka_unit_test(test_limits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
