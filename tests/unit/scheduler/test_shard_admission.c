/* Whom a leader refuses when its disk or its intake window runs short. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "scheduler/shard/mail/shard_admission.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"
#include "tests/unit/queue/fsm_fixture.h"

enum { PART = 256 * 1024, MIB = 1 << 20 };

struct scene {
    struct world *world;
    struct shard shard;
    struct pr_config config;
    char content[PART];
    uint64_t last_id;
};

static int scene_new(void **state)
{
    struct scene *x = *state = pr_new(struct scene);
    struct shard *s = &x->shard;
    x->world = world_new(false);
    s->config = &x->config;
    s->shares = (struct pr_shard_shares){.gathered_bytes = 4 << 20, .window_bytes = MIB};
    s->kv = x->world->kv;
    s->fsm = x->world->fsm;
    s->stage = pr_fsm_stage(s->fsm);
    pr_map_init(&s->lanes, 0);
    sched_shard_parts_init(s);
    sched_shard_set_space(s, 100 << 20, 0);
    return 0;
}

static int scene_free(void **state)
{
    struct scene *x = *state;
    sched_shard_batch_drop_all(&x->shard, PR_ECLOSED);
    sched_shard_parts_fini(&x->shard);
    pr_map_fini(&x->shard.lanes);
    pr_arena_fini(&x->shard.turn);
    world_free(x->world);
    pr_free(x);
    return 0;
}

/* The first part of an upload that is never finished. If it waits, it stays in front of the log. */
static enum wire_ack_status upload(struct scene *x, const char *tenant, size_t bytes, bool waits)
{
    const struct wire_part part = {.bytes = pr_slice(x->content, bytes), .tenant = pr_slice_str(tenant)};
    const struct cmd c = {.type = CMD_PART, .part = {.body_id = ++x->last_id, .bytes = part.bytes}};
    enum wire_ack_status status = sched_shard_judge_part(&x->shard, &part);
    if (status != WIRE_ACK_OK)
        return status;
    const struct shard_charge charge = sched_shard_charge_part(&x->shard, &part, x->last_id);
    if (waits)
        assert_int_equal(sched_shard_propose(&x->shard, &c, NULL, NULL), 0);
    else
        sched_shard_settle(&charge);
    return status;
}

static size_t flood(struct scene *x, const char *tenant, bool waits)
{
    size_t n = 0;
    while (n < 1000 && upload(x, tenant, PART, waits) == WIRE_ACK_OK)
        n++;
    return n * PART / MIB;
}

static void test_only_tenant_gets_all(void **state) { assert_int_equal(flood(*state, "shop", false), 250); }

/* The disk is not measured again meanwhile. */
static void test_space(void **state)
{
    struct scene *x = *state;
    struct wire_enqueue_item it = {.tenant = PR_SLICE_LIT("trial"), .body = pr_slice(x->content, PART)};
    assert_int_equal(upload(x, "bank", 1000, false), WIRE_ACK_OK);
    assert_in_range(flood(x, "trial", false), 37, 43);
    assert_int_equal(upload(x, "bank", PART, false), WIRE_ACK_OK);
    assert_int_equal(sched_shard_judge_item(&x->shard, &it), WIRE_ACK_OVER_SHARE);
    it.exempt = true;
    assert_int_equal(sched_shard_judge_item(&x->shard, &it), WIRE_ACK_OK);
    assert_int_equal(flood(x, "default", false), 250);
}

static void test_window(void **state)
{
    struct scene *x = *state;
    assert_int_equal(upload(x, "bank", 1000, true), WIRE_ACK_OK);
    for (char name[] = "a"; name[0] <= 'z'; name[0]++)
        assert_in_range(flood(x, name, true), 0, 3);
    assert_int_equal(upload(x, "a", PART, true), WIRE_ACK_SLOW_DOWN);
    assert_int_equal(upload(x, "bank", 20000, true), WIRE_ACK_OK);
    assert_true(sched_shard_batch_bytes(&x->shard) < x->shard.shares.gathered_bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_only_tenant_gets_all, scene_new, scene_free),
        cmocka_unit_test_setup_teardown(test_space, scene_new, scene_free),
        cmocka_unit_test_setup_teardown(test_window, scene_new, scene_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
