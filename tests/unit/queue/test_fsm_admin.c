/* The state machine: what operators do with messages, and rows of the gate and of flows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/storage/queue/apply/fsm_internal.h"
#include "tests/unit/queue/fsm_fixture.h"

static void test_hold_and_unhold(void **state)
{
    struct world *w = *state;
    uint64_t id = put_mail(w, 3, 1);
    assert_int_equal(do_issue(w, id, 2, 1), FSM_OK);
    assert_int_equal(do_admin(w, CMD_HOLD, id, 0), FSM_OK);
    assert_true(effect(w, FSM_ADMIN_DONE, 0)->admin.count == 3);
    assert_int_equal(count_effects(w, FSM_ROW_GONE), 2); /* the running one is left alone */
    assert_int_equal(do_admin(w, CMD_HOLD, id, 0), FSM_CONFLICT);
    assert_int_equal(do_admin(w, CMD_RETRY, id, 0), FSM_HELD);
    assert_int_equal(count_rows(w, KV_SCHED), 1);
    do_result(w, id, 2, 1, MAIL_OUTCOME_TEMP, 1);
    assert_true(effect(w, FSM_RESULT_DONE, 0)->result.held);
    assert_int_equal(count_rows(w, KV_SCHED), 0);
    world_reopen(w);
    assert_true(pr_fsm_counters(w->fsm)->held == 1);
    assert_int_equal(do_admin(w, CMD_UNHOLD, id, 0), FSM_OK);
    assert_int_equal(count_effects(w, FSM_ROW_FILED), 3);
    assert_true(effect(w, FSM_ROW_FILED, 0)->row.due_ms == w->now && effect(w, FSM_ROW_FILED, 2)->row.attempt == 1);
    assert_int_equal(do_admin(w, CMD_UNHOLD, id, 0), FSM_CONFLICT);
    for (uint16_t g = 0; g < 3; g++) {
        assert_int_equal(do_issue(w, id, g, 10U + g), FSM_OK);
        do_result(w, id, g, 10U + g, MAIL_OUTCOME_DELIVERED, 1);
    }
    assert_queue_empty(w);
    assert_int_equal(do_admin(w, CMD_HOLD, id, 0), FSM_GONE);
    assert_int_equal(do_admin(w, CMD_UNHOLD, id, 0), FSM_GONE);
}

static void test_release_under_hold_parks(void **state)
{
    struct world *w = *state;
    uint64_t id = put_mail(w, 1, 1);
    assert_int_equal(do_issue(w, id, 0, 1), FSM_OK);
    assert_int_equal(do_admin(w, CMD_HOLD, id, 0), FSM_OK);
    assert_int_equal(do_release(w, id, 0, 1), FSM_OK);
    assert_int_equal(count_effects(w, FSM_ROW_GONE), 1);
    assert_int_equal(count_rows(w, KV_SCHED), 0);
    do_result(w, id, 0, 1, MAIL_OUTCOME_DELIVERED, 1); /* it was delivered after all */
    assert_queue_empty(w);
}

static void test_retry(void **state)
{
    struct world *w = *state;
    uint64_t id = put_mail(w, 2, 1);
    assert_int_equal(do_issue(w, id, 0, 1), FSM_OK);
    do_result(w, id, 0, 1, MAIL_OUTCOME_TEMP, 1);
    assert_int_equal(do_admin(w, CMD_RETRY, id, 0), FSM_OK);
    assert_true(effect(w, FSM_ADMIN_DONE, 0)->admin.count == 1); /* the other one is due already */
    assert_true(effect(w, FSM_ROW_GONE, 0)->row.due_ms == w->now + 300000);
    assert_true(effect(w, FSM_ROW_FILED, 0)->row.due_ms == w->now && effect(w, FSM_ROW_FILED, 0)->row.attempt == 1);
    assert_int_equal(do_issue(w, id, 0, 2), FSM_OK);
    assert_int_equal(do_admin(w, CMD_RETRY, id, 0), FSM_OK);
    assert_true(effect(w, FSM_ADMIN_DONE, 0)->admin.count == 0); /* leased */
    do_result(w, id, 0, 2, MAIL_OUTCOME_TEMP, 1);
    /* Back and forth over the same due times: keys never repeat. */
    for (int i = 0; i < 3; i++) {
        assert_int_equal(do_admin(w, CMD_RETRY, id, 0), FSM_OK);
        uint64_t attempt = 20 + (uint64_t)i;
        assert_int_equal(do_issue(w, id, 0, attempt), FSM_OK);
        do_result(w, id, 0, attempt, MAIL_OUTCOME_ABORTED, 1);
        world_reopen(w);
    }
    assert_int_equal(do_admin(w, CMD_DELETE, id, 0), FSM_OK);
    assert_int_equal(do_admin(w, CMD_RETRY, id, 0), FSM_GONE);
    assert_queue_empty(w);
}

static void test_return_to_sender(void **state)
{
    struct world *w = *state;
    uint64_t id = put_mail(w, 2, 1);
    assert_int_equal(do_issue(w, id, 0, 1), FSM_OK);
    assert_int_equal(do_report(w, id, CMD_REPORT_RETURN, 0, 1, 0), FSM_LEASED); /* it may be delivered yet */
    do_result(w, id, 0, 1, MAIL_OUTCOME_TEMP, 1);
    assert_int_equal(do_admin(w, CMD_HOLD, id, 0), FSM_OK);
    assert_int_equal(do_report(w, id, CMD_REPORT_RETURN, 0, 1, 0), FSM_OK);
    assert_int_equal(do_report(w, id, CMD_REPORT_RETURN, 1, 1, 0), FSM_OK);
    assert_int_equal(count_effects(w, FSM_MSG_GONE), 1);
    assert_true(pr_fsm_counters(w->fsm)->failed == 2 && pr_fsm_counters(w->fsm)->expired == 0);
    assert_queue_empty(w);
}

/* Message `id` for n groups of one recipient each instead. */
static enum fsm_status do_replace(struct world *w, uint64_t id, uint32_t seen_groups, uint32_t seen_pending, uint32_t n)
{
    struct mail by;
    mail_init(&by, w, n, 1);
    by.cmd.enqueue.msg_id = id;
    by.cmd.enqueue.body = PR_SLICE_LIT("");
    struct cmd c = {.type = CMD_REPLACE, .replace = {seen_groups, seen_pending, .by = &by.cmd.enqueue}};
    world_do(w, &c);
    return status_of(w, FSM_ADMIN_DONE);
}

static void test_replace(void **state)
{
    struct world *w = *state;
    uint64_t id = put_mail(w, 2, 2);
    assert_int_equal(do_issue(w, id, 0, 1), FSM_OK);
    assert_int_equal(do_replace(w, id, 2, 4, 1), FSM_LEASED);
    do_result(w, id, 0, 1, MAIL_OUTCOME_PERM, 1); /* one has failed, and the sender is still to be told */
    assert_int_equal(do_replace(w, id, 2, 4, 1), FSM_CONFLICT);
    assert_int_equal(do_replace(w, id, 1, 3, 1), FSM_CONFLICT);
    assert_int_equal(do_replace(w, id, 2, 3, 0), FSM_INVALID);
    assert_int_equal(count_effects(w, FSM_ROW_GONE), 0);
    assert_int_equal(do_admin(w, CMD_HOLD, id, 0), FSM_OK);
    w->now += 60000;
    assert_int_equal(do_replace(w, id, 2, 3, 3), FSM_OK);
    assert_int_equal(count_effects(w, FSM_MSG_GONE), 0);
    assert_int_equal(count_effects(w, FSM_ROW_FILED), 3);
    assert_true(effect(w, FSM_ROW_FILED, 0)->row.group == 2 && effect(w, FSM_ROW_FILED, 0)->row.attempt == 0);
    assert_true(pr_fsm_counters(w->fsm)->held == 0 && pr_fsm_counters(w->fsm)->messages == 1 &&
                pr_fsm_counters(w->fsm)->groups_waiting == 3);
    assert_int_equal(do_replace(w, id, 2, 3, 3), FSM_CONFLICT); /* the same command again */
    world_reopen(w);
    for (uint16_t g = 2; g < 5; g++) {
        assert_int_equal(do_issue(w, id, g, 10U + g), FSM_OK);
        do_result(w, id, g, 10U + g, MAIL_OUTCOME_DELIVERED, 1);
    }
    assert_int_equal(count_effects(w, FSM_NEEDS_REPORT), 1); /* of the first */
    assert_int_equal(do_replace(w, id, 5, 0, 1), FSM_CONFLICT);
    assert_int_equal(do_report(w, id, CMD_REPORT_FAILURE, 0, 1, 0), FSM_OK);
    assert_int_equal(do_replace(w, id, 5, 0, 1), FSM_GONE);
    assert_queue_empty(w);
}

static void test_delete_under_lease(void **state)
{
    struct world *w = *state;
    uint64_t id = put_mail(w, 3, 1);
    assert_int_equal(do_issue(w, id, 0, 1), FSM_OK);
    assert_int_equal(do_issue(w, id, 1, 2), FSM_OK);
    do_result(w, id, 1, 2, MAIL_OUTCOME_DELIVERED, 1);
    assert_int_equal(do_admin(w, CMD_DELETE, id, 0), FSM_OK);
    assert_true(effect(w, FSM_ADMIN_DONE, 0)->admin.count == 2);
    assert_true(effect(w, FSM_CANCEL, 0)->attempt.ref.attempt_id == 1);
    assert_true(effect(w, FSM_ROW_GONE, 0)->row.group == 2);
    assert_int_equal(count_effects(w, FSM_MSG_GONE), 1);
    assert_queue_empty(w);
    do_result(w, id, 0, 1, MAIL_OUTCOME_TEMP, 1);
    assert_int_equal(status_of(w, FSM_RESULT_DONE), FSM_GONE);
    assert_int_equal(do_admin(w, CMD_DELETE, id, 0), FSM_GONE);
    assert_queue_empty(w);
}

static void test_gate_and_epoch(void **state)
{
    struct world *w = *state;
    struct cmd c = {.type = CMD_GATE_PUT, .gate = {PR_SLICE_LIT("limit/x"), PR_SLICE_LIT("5")}};
    world_do(w, &c);
    c.gate.value = PR_SLICE_LIT("6");
    world_do(w, &c);
    c = (struct cmd){.type = CMD_EPOCH, .epoch = {3, 1}};
    world_do(w, &c);
    assert_int_equal(status_of(w, FSM_ADMIN_DONE), FSM_OK);
    world_reopen(w);
    struct pr_buf out = {0};
    assert_int_equal(pr_qread_gate(pr_fsm_stage(w->fsm), PR_SLICE_LIT("limit/x"), &out), 0);
    assert_string_equal(pr_buf_cstr(&out), "6");
    pr_buf_fini(&out);
    c = (struct cmd){.type = CMD_GATE_DEL, .gate = {.key = PR_SLICE_LIT("limit/x")}};
    world_do(w, &c);
    assert_int_equal(status_of(w, FSM_ADMIN_DONE), FSM_OK);
    world_do(w, &c);
    assert_int_equal(status_of(w, FSM_ADMIN_DONE), FSM_GONE);
}

static enum fsm_status do_drop(struct world *w, uint32_t flow_id)
{
    struct cmd c = {.type = CMD_FLOW_DROP, .flow_id = flow_id};
    world_do(w, &c);
    return status_of(w, FSM_ADMIN_DONE);
}

static void test_flows(void **state)
{
    struct world *w = *state;
    uint64_t a = put_mail(w, 1, 1);
    uint32_t flow = effect(w, FSM_ROW_FILED, 0)->row.flow_id;
    put_mail(w, 1, 1);
    assert_int_equal(count_effects(w, FSM_FLOW_ADDED), 0);
    assert_true(effect(w, FSM_ROW_FILED, 0)->row.flow_id == flow);
    uint64_t b = w->id;
    assert_int_equal(do_drop(w, flow), FSM_CONFLICT);
    assert_int_equal(do_admin(w, CMD_DELETE, a, 0), FSM_OK);
    assert_int_equal(do_admin(w, CMD_HOLD, b, 0), FSM_OK);
    world_reopen(w);
    assert_non_null(pr_fsm_flow(w->fsm, flow));
    assert_int_equal(do_drop(w, flow), FSM_OK);
    assert_true(pr_slice_eq_str(effect(w, FSM_FLOW_DROPPED, 0)->flow.domain, "d0.example"));
    assert_int_equal(do_drop(w, flow), FSM_GONE);
    assert_null(pr_fsm_flow(w->fsm, flow));
    /* The held message finds a flow of the same name again, under a new id. */
    assert_int_equal(do_admin(w, CMD_UNHOLD, b, 0), FSM_OK);
    const struct fsm_effect *added = effect(w, FSM_FLOW_ADDED, 0);
    assert_true(added->flow.flow_id != flow && pr_slice_eq_str(added->flow.domain, "d0.example"));
    assert_true(effect(w, FSM_ROW_FILED, 0)->row.flow_id == added->flow.flow_id);
    assert_int_equal(do_issue(w, b, 0, 1), FSM_OK);
    do_result(w, b, 0, 1, MAIL_OUTCOME_DELIVERED, 1);
    assert_queue_empty(w);
    size_t it = 0;
    assert_non_null(pr_fsm_flow_next(w->fsm, &it));
    assert_null(pr_fsm_flow_next(w->fsm, &it));
}

static void test_flow_ids_wrap_around_those_in_use(void **state)
{
    struct world *w = *state;
    put_mail(w, 1, 1);
    assert_int_equal(effect(w, FSM_FLOW_ADDED, 0)->flow.flow_id, 1);
    w->fsm->counters.flow_next = UINT32_MAX - 1;
    put_mail(w, 3, 1);
    assert_int_equal(effect(w, FSM_FLOW_ADDED, 0)->flow.flow_id, UINT32_MAX - 1);
    assert_int_equal(effect(w, FSM_FLOW_ADDED, 1)->flow.flow_id, 2);
    world_reopen(w);
    assert_true(pr_slice_eq_str(pr_fsm_flow(w->fsm, 1)->domain, "d0.example"));
}

static const struct kv_ops *the_store;

static struct kv_iter *no_schedule(struct kv *kv, enum kv_cf cf, struct pr_slice lower, struct pr_slice upper)
{
    assert_int_not_equal(cf, KV_SCHED);
    return the_store->iter_new(kv, cf, lower, upper);
}

/* A flow that came while the process runs is dropped without a look into the store, which would cost as much as its mail did. */
static void test_flow_of_one_mail(void **state)
{
    struct world *w = *state;
    struct kv_ops ops = *w->kv->ops;
    the_store = w->kv->ops;
    ops.iter_new = no_schedule;
    w->kv->ops = &ops;
    uint64_t a = put_mail(w, 1, 1);
    uint32_t flow = effect(w, FSM_ROW_FILED, 0)->row.flow_id;
    assert_int_equal(do_drop(w, flow), FSM_CONFLICT);
    assert_int_equal(do_admin(w, CMD_HOLD, a, 0), FSM_OK);
    assert_int_equal(do_admin(w, CMD_UNHOLD, a, 0), FSM_OK);
    assert_int_equal(do_drop(w, flow), FSM_CONFLICT);
    assert_int_equal(do_issue(w, a, 0, 1), FSM_OK);
    do_result(w, a, 0, 1, MAIL_OUTCOME_TEMP, 1);
    assert_int_equal(do_drop(w, flow), FSM_CONFLICT);
    assert_int_equal(do_issue(w, a, 0, 2), FSM_OK);
    do_result(w, a, 0, 2, MAIL_OUTCOME_DELIVERED, 1);
    assert_int_equal(do_drop(w, flow), FSM_OK);
    w->kv->ops = the_store;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_hold_and_unhold),
        CASE(test_release_under_hold_parks),
        CASE(test_retry),
        CASE(test_return_to_sender),
        CASE(test_replace),
        CASE(test_delete_under_lease),
        CASE(test_gate_and_epoch),
        CASE(test_flows),
        CASE(test_flow_ids_wrap_around_those_in_use),
        CASE(test_flow_of_one_mail),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
