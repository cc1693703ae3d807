/* Which dictionaries a leader proposes, and what it answers to deliverers that ask for content. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "scheduler/shard/mail/shard_content.h"
#include "scheduler/shard/mail/shard_jobs.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"
#include "tests/unit/queue/mailing_fixture.h"

struct scene {
    struct world *world;
    struct shard *shard;
    struct mailing mailing;
    struct wire_packing bare, attached;
};

static int scene_new(void **state)
{
    struct scene *x = *state = pr_new(struct scene);
    struct shard *s = x->shard = pr_new(struct shard);
    x->world = world_new(false);
    s->config = pr_new(struct pr_config);
    s->kv = x->world->kv;
    s->fsm = x->world->fsm;
    s->stage = pr_fsm_stage(s->fsm);
    sched_shard_parts_init(s);
    mailing_init(&x->mailing, 0);
    x->bare = (struct wire_packing){.with = id_of(&x->mailing)};
    x->attached = (struct wire_packing){id_of(&x->mailing), pr_buf_slice(&x->mailing.dictionary)};
    return 0;
}

static int scene_free(void **state)
{
    struct scene *x = *state;
    sched_shard_batch_drop_all(x->shard, PR_ECLOSED);
    sched_shard_parts_fini(x->shard);
    if (x->shard->out != NULL)
        sched_bus_post_free(x->shard->out);
    pr_arena_fini(&x->shard->turn);
    pr_free(x->shard->config);
    pr_free(x->shard);
    mailing_fini(&x->mailing);
    world_free(x->world);
    pr_free(x);
    return 0;
}

static bool proposes(struct scene *x, const struct wire_packing *p, enum wire_ack_status want)
{
    size_t before = sched_shard_batch_bytes(x->shard);
    assert_int_equal(sched_shard_take_packing(x->shard, p), want);
    return sched_shard_batch_bytes(x->shard) > before;
}

static void store_mail(struct scene *x)
{
    assert_int_equal(put_dictionary(x->world, &x->mailing), FSM_OK);
    assert_int_equal(put_packed(x->world, &x->mailing, 0), FSM_OK);
}

static void test_proposed_once(void **state)
{
    struct scene *x = *state;
    struct wire_packing cut = {x->attached.with, pr_slice_head(x->attached.dictionary, x->attached.dictionary.len - 1)};
    assert_false(proposes(x, &cut, WIRE_ACK_BUSY));
    assert_false(proposes(x, &x->bare, WIRE_ACK_OK)); /* applying the chunk decides */
    assert_true(proposes(x, &x->attached, WIRE_ACK_OK));
    assert_false(proposes(x, &x->attached, WIRE_ACK_OK));
    sched_shard_batch_drop_all(x->shard, PR_ENOTLEADER);
    assert_true(proposes(x, &x->attached, WIRE_ACK_OK));
    sched_shard_batch_drop_all(x->shard, PR_EUNKNOWN);
    store_mail(x);
    assert_false(proposes(x, &x->attached, WIRE_ACK_OK));
}

static void test_damaged_one_is_asked_for(void **state)
{
    struct scene *x = *state;
    store_mail(x);
    atomic_store(&x->shard->kv->health, KV_DAMAGED);
    assert_false(proposes(x, &x->bare, WIRE_ACK_OK));
    spoil(x->world, 1, &x->mailing);
    assert_false(proposes(x, &x->bare, WIRE_ACK_NO_DICTIONARY));
    assert_true(proposes(x, &x->attached, WIRE_ACK_OK));
    assert_false(proposes(x, &x->bare, WIRE_ACK_OK));
}

static struct wire_body_chunk ask(struct scene *x, bool as_stored, struct pr_slice dictionary)
{
    uint64_t id = x->world->id;
    struct wire_body_get get = {.msg_id = id, .body_id = id, .as_stored = as_stored, .dictionary = dictionary};
    struct wire_msg m;
    sched_shard_on_body_get(x->shard, &(struct peer){0}, &get);
    const struct bus_out *o = pr_list_entry(x->shard->out->out.prev, struct bus_out, link);
    assert_int_equal(pr_wire_decode(pr_buf_slice(&o->header), pr_buf_slice(&o->payload), &x->shard->turn, &m), 0);
    assert_true(pr_slice_eq(m.body_chunk.dictionary, dictionary));
    return m.body_chunk;
}

static void test_three_forms_of_content(void **state)
{
    struct scene *x = *state;
    const struct pr_slice none = PR_SLICE_LIT("");
    store_mail(x);
    struct wire_body_chunk c = ask(x, false, none);
    assert_true(c.found && c.packed_with.len == 0 && pr_slice_eq(c.bytes, pr_buf_slice(&x->mailing.original)));
    c = ask(x, true, none);
    assert_true(pr_slice_eq(c.packed_with, x->bare.with) && pr_slice_eq(c.bytes, pr_buf_slice(&x->mailing.packed)));
    spoil(x->world, 0, &x->mailing);
    assert_true(pr_slice_eq(ask(x, true, x->bare.with).bytes, x->attached.dictionary));
    spoil(x->world, 1, &x->mailing);
    assert_false(ask(x, true, x->bare.with).found);
    assert_int_equal(do_admin(x->world, CMD_DELETE, x->world->id, 0), FSM_OK);
    assert_false(ask(x, true, none).found);
}

/* A hundred recipients with the reply that has deferred them are this long, and packed bodies end no frame early. */
static void test_jobs_with_long_groups_fit_their_frames(void **state)
{
    enum { JOBS = 100, GROUP_BYTES = 40 * 1024 };
    static const char group[GROUP_BYTES];
    struct scene *x = *state;
    struct shard *s = x->shard;
    struct lane_facts lane = {.lane_id = 1};
    struct mail mail;
    struct sched_config config;
    sched_config_default(&config);
    s->sched = sched_new(&config, &(const struct sched_actions){0}, NULL);
    s->o.metrics = sched_sm_metrics_new();
    pr_map_init(&s->lanes, 0);
    (void)pr_map_put(&s->lanes, lane.lane_id, &lane);
    mail_init(&mail, x->world, 1, 1);
    mail.groups[0].encoded = pr_slice(group, sizeof group);
    world_do(x->world, &mail.cmd);
    for (uint64_t i = 1; i <= JOBS; i++)
        sched_shard_send_job(s, &(struct sched_issue){.ref = {x->world->id, 0, i}, .lane = lane.lane_id});
    sched_shard_jobs_part.turn(s);
    size_t n = 0;
    for (const struct pr_list *it = s->out->out.next; it != &s->out->out; it = it->next) {
        const struct bus_out *o = pr_list_entry(it, struct bus_out, link);
        struct wire_msg m;
        assert_int_equal(pr_wire_decode(pr_buf_slice(&o->header), pr_buf_slice(&o->payload), &s->turn, &m), 0);
        n += m.jobs.n;
    }
    assert_int_equal(n, JOBS);
    pr_map_fini(&s->lanes);
    pr_metrics_free(s->o.metrics);
    s->o.metrics = NULL;
    sched_free(s->sched);
    s->sched = NULL;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_proposed_once, scene_new, scene_free),
        cmocka_unit_test_setup_teardown(test_damaged_one_is_asked_for, scene_new, scene_free),
        cmocka_unit_test_setup_teardown(test_three_forms_of_content, scene_new, scene_free),
        cmocka_unit_test_setup_teardown(test_jobs_with_long_groups_fit_their_frames, scene_new, scene_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
