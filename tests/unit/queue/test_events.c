/* The event log: what each command writes, and the ways of reading it. test_fsm_replay.c checks it under random commands. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/storage/queue/event_read.h"
#include "tests/unit/queue/fsm_fixture.h"

static void turn(struct world *w, enum cmd_events_op op) { world_do(w, &(struct cmd){.type = CMD_EVENTS, .events = {.op = op}}); }

/* To NAME0@dG.example and NAME1@dG.example in each group. */
static uint64_t put_named(struct world *w, const char *name, uint32_t n_groups)
{
    struct pr_arena arena = {0};
    struct pr_buf b = {0};
    struct mail m;
    mail_init(&m, w, n_groups, 2);
    pr_wire_envelope_encode(&(struct mail_envelope){.sender = PR_SLICE_LIT("from@src.example"), .campaign = pr_slice_str(name)}, &b);
    m.cmd.enqueue.envelope = pr_arena_dup(&arena, pr_buf_slice(&b));
    for (uint32_t g = 0; g < n_groups; g++) {
        struct mail_rcpt to[2] = {0};
        for (unsigned i = 0; i < 2; i++) {
            pr_buf_clear(&b);
            pr_buf_printf(&b, "%s%u@d%u.example", name, i, g);
            to[i].address = pr_arena_dup(&arena, pr_buf_slice(&b));
        }
        pr_buf_clear(&b);
        pr_wire_group_encode(&(struct mail_group){m.groups[g].domain, to, 2}, &b);
        m.groups[g].encoded = pr_arena_dup(&arena, pr_buf_slice(&b));
    }
    world_do(w, &m.cmd);
    pr_buf_fini(&b);
    pr_arena_fini(&arena);
    return m.cmd.enqueue.msg_id;
}

static bool write_down(void *data, const struct event *e)
{
    pr_buf_printf(data, "%llu %s %.*s %.*s/%u;", (unsigned long long)e->number, pr_mail_event_names[e->kind], PR_SLICE_ARG(e->recipient),
                  PR_SLICE_ARG(e->envelope->campaign), e->attempt);
    return true;
}

static void expect(struct world *w, struct event_query *q, const char *want)
{
    struct pr_buf got = {0};
    assert_int_equal(pr_events_read(pr_fsm_stage(w->fsm), q, write_down, &got), 0);
    assert_string_equal(pr_buf_cstr(&got), want);
    pr_buf_fini(&got);
}

static void test_a_life(void **state)
{
    struct world *w = *state;
    struct event_query q = {.from = 1};
    turn(w, CMD_EVENTS_ON);
    uint64_t id = put_named(w, "a", 2);
    expect(w, &q, "1 accepted a0@d0.example a/0;2 accepted a1@d0.example a/0;3 accepted a0@d1.example a/0;4 accepted a1@d1.example a/0;");
    (void)do_issue(w, id, 0, 1);
    do_result(w, id, 0, 1, MAIL_OUTCOME_ABORTED, 2);
    (void)do_issue(w, id, 0, 2);
    do_result(w, id, 0, 2, MAIL_OUTCOME_TEMP, 2);
    expect(w, &q, "5 deferred a0@d0.example a/1;6 deferred a1@d0.example a/1;");
    (void)do_issue(w, id, 0, 3);
    do_result(w, id, 0, 3, MAIL_OUTCOME_PERM, 1);
    do_result(w, id, 0, 2, MAIL_OUTCOME_DELIVERED, 2); /* late: the first has its final event already */
    do_result(w, id, 0, 2, MAIL_OUTCOME_DELIVERED, 2);
    expect(w, &q, "7 bounced a0@d0.example a/2;8 delivered a1@d0.example a/3;");
    world_reopen(w);
    (void)do_report(w, id, CMD_REPORT_EXPIRE, 1, 1, 0);
    (void)do_admin(w, CMD_HOLD, id, 0);
    (void)do_admin(w, CMD_UNHOLD, id, 0);
    (void)do_admin(w, CMD_DELETE, id, 0);
    expect(w, &q, "9 expired a0@d1.example a/0;10 held a1@d1.example a/0;11 released a1@d1.example a/0;12 deleted a1@d1.example a/0;");
    assert_queue_empty(w);
}

static void test_nothing_is_stored_while_it_is_off(void **state)
{
    struct world *w = *state;
    (void)do_admin(w, CMD_DELETE, put_named(w, "a", 1), 0);
    assert_int_equal(count_rows(w, KV_EVENT), 0);
}

static bool take_one(void *data, const struct event *e) { return !write_down(data, e); }

static void test_filters_and_stops(void **state)
{
    struct world *w = *state;
    struct pr_buf got = {0};
    turn(w, CMD_EVENTS_ON);
    uint64_t a = put_named(w, "ann", 2);
    (void)put_named(w, "Bob", 1);
    (void)do_admin(w, CMD_HOLD, a, 0);
    expect(w, &(struct event_query){.needle = PR_SLICE_LIT("bOB1@")}, "5 accepted Bob0@d0.example Bob/0;6 accepted Bob1@d0.example Bob/0;");
    /* The second group of a message has the envelope of the first, which is left out. */
    expect(w, &(struct event_query){.needle = PR_SLICE_LIT("@d1"), .kinds = 1U << MAIL_EVENT_HELD, .msg_id = a},
           "9 held ann0@d1.example ann/0;10 held ann1@d1.example ann/0;");
    struct event_query q = {.from = 4, .until = 6};
    expect(w, &q, "4 accepted ann1@d1.example ann/0;5 accepted Bob0@d0.example Bob/0;");
    assert_true(q.from == 6 && !q.more);
    q = (struct event_query){.kinds = 1U << MAIL_EVENT_BOUNCED};
    expect(w, &q, "");
    assert_true(q.from == 11 && !q.more && q.missed == 0);
    q = (struct event_query){.from = 1};
    for (uint64_t n = 1; n <= 10; n++) {
        assert_int_equal(pr_events_read(pr_fsm_stage(w->fsm), &q, take_one, &got), 0);
        assert_true(q.from == n + 1 && q.more == (n < 10));
    }
    q = (struct event_query){.from = 99}; /* of a replica that is ahead */
    expect(w, &q, "");
    assert_true(q.from == 99 && !q.more);
    pr_buf_fini(&got);
}

static void test_marks_origins_and_drops(void **state)
{
    enum { N = 50 };
    struct world *w = *state;
    struct stage *s = pr_fsm_stage(w->fsm);
    struct pr_buf got = {0};
    struct event_mark at, same;
    uint64_t ids[N];
    turn(w, CMD_EVENTS_ON);
    for (unsigned i = 0; i < N; i++) {
        w->now = NOW0 + i / 2 * 1000;
        ids[i] = put_named(w, "a", 2);
    }
    for (unsigned i = 0; i < N; i++) {
        assert_int_equal(pr_events_mark(s, EVENT_BY_TIME, NOW0 + i / 2 * 1000 - 1, &at), 0);
        assert_int_equal(at.number, i / 2 * 8 + 1);
        assert_int_equal(pr_events_mark(s, EVENT_BY_OFFSET, at.offset, &same), 0);
        assert_int_equal(same.number, at.number);
        assert_int_equal(pr_events_origin(s, ids[i], 1, 1, write_down, &got), 0);
    }
    assert_int_equal(pr_events_origin(s, ids[3], 2, 0, write_down, &got), PR_ENOTFOUND);
    assert_int_equal(pr_events_mark(s, EVENT_BY_NUMBER, 199, &at), 0);
    world_do(w, &(struct cmd){.type = CMD_EVENTS, .events = {CMD_EVENTS_DROP, at.number, at.offset}});
    struct event_query q = {.from = 7, .until = 198};
    expect(w, &q, "197 accepted a0@d0.example a/0;");
    assert_true(q.missed == 190 && count_rows(w, KV_EVENT) == 1);
    assert_int_equal(pr_events_origin(s, ids[3], 0, 0, write_down, &got), PR_ENOTFOUND);
    pr_buf_fini(&got);
}

static void test_what_is_heard_twice_counts_once(void **state)
{
    struct world *w = *state;
    struct pr_buf items = {0};
    turn(w, CMD_EVENTS_ON);
    pr_mail_heard_encode(&(struct mail_heard){.kind = MAIL_EVENT_REPLIED, .quiet = true}, &items);
    pr_mail_heard_encode(&(struct mail_heard){.kind = MAIL_EVENT_REPLIED, .recipient = PR_SLICE_LIT("x@y"), .campaign = PR_SLICE_LIT("c")}, &items);
    const struct cmd c = {.type = CMD_HEARD, .heard = {{{7}}, pr_buf_slice(&items)}};
    world_do(w, &c);
    world_reopen(w);
    world_do(w, &c);
    assert_int_equal(status_of(w, FSM_ADMIN_DONE), FSM_DUPLICATE);
    expect(w, &(struct event_query){0}, "1 replied x@y c/0;");
    for (size_t cut = 1; cut < items.len; cut++) { /* only the end of the first item is one */
        struct pr_slice part = pr_slice(items.ptr, cut);
        assert_int_equal(pr_mail_heard_valid(part), cut == 2U + (uint8_t)items.ptr[0]);
    }
    pr_buf_fini(&items);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_a_life),
        CASE(test_nothing_is_stored_while_it_is_off),
        CASE(test_filters_and_stops),
        CASE(test_marks_origins_and_drops),
        CASE(test_what_is_heard_twice_counts_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
