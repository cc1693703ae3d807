/* A search of a queue that changes under it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/api/queue/search.h"
#include "scheduler/shard/shard_parts.h"
#include "tests/unit/queue/fsm_fixture.h"

struct scene {
    struct world *w;
    uint64_t failing, bounce;
    struct id_list found;
};

static uint64_t submit(struct world *w)
{
    struct mail m;
    struct pr_buf envelope = {0}, group = {0};
    mail_init(&m, w, 1, 1);
    pr_wire_envelope_encode(&(struct mail_envelope){.sender = PR_SLICE_LIT("news@shop.example")}, &envelope);
    pr_wire_group_encode(
        &(struct mail_group){m.groups[0].domain, &(struct mail_rcpt){.address = PR_SLICE_LIT("ann@example.org")}, 1},
        &group);
    m.cmd.enqueue.envelope = pr_buf_slice(&envelope);
    m.groups[0].encoded = pr_buf_slice(&group);
    world_do(w, &m.cmd);
    pr_buf_fini(&envelope);
    pr_buf_fini(&group);
    return m.cmd.enqueue.msg_id;
}

static bool bounce_the_other(void *data, const struct api_row *row)
{
    struct scene *s = data;
    sched_id_list_add(&s->found, row->msg.msg_id);
    if (s->bounce == 0) {
        s->bounce = submit(s->w);
        assert_int_equal(do_admin(s->w, CMD_DELETE, s->failing, 0), FSM_OK);
    }
    return true;
}

/* Otherwise whoever waits for an empty queue may be told so too early. */
static void test_a_message_that_leaves_meanwhile_does_not_hide_its_bounce(void **state)
{
    struct scene s = {.w = *state};
    struct shard *shard = pr_new(struct shard);
    shard->stage = pr_fsm_stage(s.w->fsm);
    shard->clock = pr_calloc(1, sched_shard_clock_part.state_size);
    const uint64_t first = submit(s.w);
    s.failing = submit(s.w);

    const struct api_filter all = {0};
    struct queue_search x = {.shard = shard, .filter = &all, .on_row = bounce_the_other, .data = &s, .end = UINT64_MAX};
    assert_int_equal(sched_queue_search(&x, UINT32_MAX), 0);
    assert_true(x.done);
    assert_int_equal(s.found.n, 2);
    assert_int_equal(s.found.items[0], first);
    assert_int_equal(s.found.items[1], s.bounce);

    pr_free(s.found.items);
    pr_free(shard->clock);
    pr_free(shard);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_message_that_leaves_meanwhile_does_not_hide_its_bounce, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
