/* Kinds of queue entries in frames, commands and rows, and the spelling of callouts that 0.2.0 writes and expects. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/slice.h"
#include "tests/unit/queue/fsm_fixture.h"

#define RET_120 "\x18\x78"
#define SIZE_2 "\x70\x02"
#define KIND "\xd8\x01"

static void test_envelopes(void **state)
{
    struct pr_arena arena = {0};
    struct pr_buf b = {0};
    struct mail_envelope e;
    (void)state;
    assert_int_equal(pr_wire_envelope_decode(PR_SLICE_LIT(RET_120 SIZE_2), &arena, &e), 0);
    assert_true(e.kind == MAIL_KIND_CALLOUT && e.ret == MAIL_RET_DEFAULT);
    pr_wire_envelope_encode(&e, &b);
    assert_string_equal(pr_buf_cstr(&b), RET_120 SIZE_2 KIND "\x01");

    assert_int_equal(pr_wire_envelope_decode(PR_SLICE_LIT(SIZE_2), &arena, &e), 0);
    assert_int_equal(e.kind, MAIL_KIND_MESSAGE);
    pr_buf_clear(&b);
    pr_wire_envelope_encode(&e, &b);
    assert_string_equal(pr_buf_cstr(&b), SIZE_2);

    assert_int_equal(pr_wire_envelope_decode(PR_SLICE_LIT(KIND "\x7f"), &arena, &e), PR_EPARSE);
    pr_buf_fini(&b);
    pr_arena_fini(&arena);
}

/* The kind that a shard sees in an item of two octets; -1: it refuses the frame. */
static int kind_on_arrival(enum mail_kind stated, const char *envelope)
{
    struct pr_arena arena = {0};
    struct pr_buf header = {0};
    struct pr_buf payload = {0};
    struct wire_enqueue_group group = {PR_SLICE_LIT("a.example"), PR_SLICE_LIT("group"), 1};
    struct wire_enqueue_item item = {.kind = stated,
                                     .envelope = pr_slice_str(envelope),
                                     .groups = &group,
                                     .n_groups = 1,
                                     .body = PR_SLICE_LIT("\r\n"),
                                     .size_bytes = 2};
    struct wire_msg m = {.type = WIRE_ENQUEUE, .enqueue = {0, &item, 1}};
    pr_wire_encode(&m, &header, &payload);
    int kind = pr_wire_decode(pr_buf_slice(&header), pr_buf_slice(&payload), &arena, &m) == 0
                   ? (int)m.enqueue.items[0].kind
                   : -1;
    pr_buf_fini(&header);
    pr_buf_fini(&payload);
    pr_arena_fini(&arena);
    return kind;
}

static void test_items(void **state)
{
    (void)state;
    assert_int_equal(kind_on_arrival(MAIL_KIND_CALLOUT, RET_120 SIZE_2 KIND "\x01"), MAIL_KIND_CALLOUT);
    assert_int_equal(kind_on_arrival(MAIL_KIND_MESSAGE, SIZE_2), MAIL_KIND_MESSAGE);
    assert_int_equal(kind_on_arrival(MAIL_KIND_NR, SIZE_2), -1);
}

struct trace {
    uint64_t entry, state, events;
};

/* Queues an entry, and deletes it after a restart. */
static struct trace trace_of(enum mail_kind kind, bool states_kind, const char *content)
{
    struct world *w = world_new(false);
    struct trace t;
    struct mail m;
    world_do(w, &(struct cmd){.type = CMD_EVENTS, .events = {.op = CMD_EVENTS_ON}});
    mail_init(&m, w, 1, 1);
    m.cmd.enqueue.kind = kind;
    m.cmd.enqueue.states_kind = states_kind;
    m.cmd.enqueue.body = pr_slice_str(content);
    m.cmd.enqueue.size_bytes = strlen(content);
    world_add(w, &m.cmd);
    t.entry = pr_hash(pr_buf_slice(&w->batch.buf), 0);
    world_apply(w);
    world_reopen(w);
    t.state = world_hash(w);
    (void)do_admin(w, CMD_DELETE, m.cmd.enqueue.msg_id, 0);
    t.events = pr_fsm_events(w->fsm)->next - 1;
    world_free(w);
    return t;
}

static void assert_same(struct trace a, struct trace b, uint64_t events)
{
    assert_true(a.entry == b.entry && a.state == b.state && a.events == events && b.events == events);
}

static void test_commands_and_rows_stay_those_of_0_2_0(void **state)
{
    (void)state;
    assert_same(trace_of(MAIL_KIND_CALLOUT, true, "\r\n"), trace_of(MAIL_KIND_CALLOUT, false, "\r\n"), 0);
    assert_same(trace_of(MAIL_KIND_MESSAGE, true, "x\r\n"), trace_of(MAIL_KIND_MESSAGE, false, "x\r\n"), 2);
    /* A replica of 0.2.0 writes no events for it, so no other may. */
    assert_same(trace_of(MAIL_KIND_MESSAGE, false, "\r\n"), trace_of(MAIL_KIND_CALLOUT, false, "\r\n"), 0);
}

static void test_a_stated_kind_counts_whatever_the_size(void **state)
{
    (void)state;
    assert_int_equal(trace_of(MAIL_KIND_MESSAGE, true, "\r\n").events, 2);
    assert_int_equal(trace_of(MAIL_KIND_MESSAGE, true, "").events, 2);
    assert_int_equal(trace_of(MAIL_KIND_CALLOUT, true, "x\r\n").events, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_envelopes),
        cmocka_unit_test(test_items),
        cmocka_unit_test(test_commands_and_rows_stay_those_of_0_2_0),
        cmocka_unit_test(test_a_stated_kind_counts_whatever_the_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
