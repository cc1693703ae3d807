/* What keeps a closed shard from being sealed, and a sealed one from retiring. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "scheduler/shard/cluster/shard_life.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/event_read.h"
#include "tests/unit/queue/fsm_fixture.h"

enum { HOME = 0, ADDED = 1 };

static void set_life(struct shard *s, enum wire_shard_life life, bool sealed)
{
    uint64_t revision = s->map == NULL ? 1 : s->map->c.revision + 1;
    const struct wire_place place = {.life = life, .sealed = sealed, .life_since = revision};
    struct wire_place places[] = {place, place};
    const struct wire_cluster c = {
        .cluster_id = 1, .revision = revision, .n_homes = 1, .places = places, .n_places = PR_ARRAY_LEN(places)};
    sched_cluster_map_unref(s->map);
    s->map = sched_cluster_map_new(&c);
}

static struct shard *shard_new(struct world *w, uint32_t id)
{
    struct shard *s = pr_new(struct shard);
    s->o = (struct shard_options){.id = id, .n_homes = 1};
    s->config = pr_new(struct pr_config);
    s->kv = w->kv;
    s->fsm = w->fsm;
    s->stage = pr_fsm_stage(w->fsm);
    sched_shard_parts_init(s);
    world_do(w, &(struct cmd){.type = CMD_EVENTS, .events = {.op = CMD_EVENTS_ON}});
    return s;
}

static void shard_free(struct shard *s)
{
    sched_shard_parts_fini(s);
    sched_cluster_map_unref(s->map);
    pr_free(s->config);
    pr_free(s);
}

static struct wire_shard_report report(const struct shard *s)
{
    struct wire_shard_report r = {0};
    sched_shard_life_report(s, &r);
    return r;
}

static struct wire_shard_report after_a_second(struct shard *s)
{
    sched_shard_life_part.second(s);
    return report(s);
}

static void drop_events(struct world *w)
{
    const struct event_head *head = pr_fsm_events(w->fsm);
    world_do(w, &(struct cmd){.type = CMD_EVENTS, .events = {CMD_EVENTS_DROP, head->next, head->written}});
}

static void hear_complaint(struct world *w)
{
    struct pr_buf items = {0};
    pr_mail_heard_encode(&(struct mail_heard){.kind = MAIL_EVENT_COMPLAINED}, &items);
    world_do(w, &(struct cmd){.type = CMD_HEARD, .heard = {.items = pr_buf_slice(&items)}});
    pr_buf_fini(&items);
}

static void test_mail_uploads_and_time_keep_it(void **state)
{
    struct world *w = *state;
    struct shard *s = shard_new(w, ADDED);
    set_life(s, WIRE_SHARD_OPEN, false);
    assert_false(after_a_second(s).may_seal);
    set_life(s, WIRE_SHARD_CLOSED, false);
    uint64_t id = put_mail(w, 1, 1);
    drop_events(w);
    assert_false(after_a_second(s).may_seal);
    assert_int_equal(do_admin(w, CMD_DELETE, id, 0), FSM_OK);
    s->config->cluster.retire_after_ms = UINT32_MAX;
    assert_false(after_a_second(s).may_seal);
    s->config->cluster.retire_after_ms = 0;
    assert_true(after_a_second(s).may_seal);
    const struct cmd_part part = {.body_id = id + 1, .reap_ms = w->now + 1000, .bytes = PR_SLICE_LIT("part")};
    world_do(w, &(struct cmd){.type = CMD_PART, .part = part});
    assert_false(after_a_second(s).may_seal);
    shard_free(s);
}

static void test_events_keep_it(void **state)
{
    struct world *w = *state;
    struct shard *s = shard_new(w, ADDED);
    struct pr_buf group = {0};
    struct mail m;
    struct mail_rcpt to = {.address = PR_SLICE_LIT("a@d0.example")};
    struct pr_buf envelope = {0};
    mail_init(&m, w, 1, 1);
    pr_wire_envelope_encode(&(struct mail_envelope){.sender = to.address}, &envelope);
    pr_wire_group_encode(&(struct mail_group){m.groups[0].domain, &to, 1}, &group);
    m.cmd.enqueue.envelope = pr_buf_slice(&envelope);
    m.groups[0].encoded = pr_buf_slice(&group);
    world_do(w, &m.cmd);
    assert_int_equal(do_admin(w, CMD_DELETE, m.cmd.enqueue.msg_id, 0), FSM_OK);
    set_life(s, WIRE_SHARD_CLOSED, false);
    assert_false(after_a_second(s).may_seal);
    assert_false(after_a_second(s).may_seal);
    drop_events(w);
    hear_complaint(w);
    assert_true(after_a_second(s).may_seal);

    set_life(s, WIRE_SHARD_CLOSED, true);
    assert_true(sched_shard_is_sealed(s));
    assert_false(report(s).may_seal);
    assert_false(after_a_second(s).may_retire);
    pr_buf_fini(&envelope);
    pr_buf_fini(&group);
    shard_free(s);
}

static void test_a_home_stays(void **state)
{
    struct shard *s = shard_new(*state, HOME);
    set_life(s, WIRE_SHARD_CLOSED, false);
    assert_false(sched_shard_is_open(s));
    assert_false(after_a_second(s).may_seal);
    shard_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_mail_uploads_and_time_keep_it, setup, teardown),
        cmocka_unit_test_setup_teardown(test_events_keep_it, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_home_stays, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
