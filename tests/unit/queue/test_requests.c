/* The token of a request lasts its ten minutes, however much other mail comes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/storage/queue/apply/fsm_internal.h"
#include "tests/unit/queue/fsm_fixture.h"

static enum fsm_status put_request(struct world *w, int token, uint64_t request, bool row, uint64_t *ret_id)
{
    struct mail m;
    mail_init(&m, w, 1, 1);
    memset(m.cmd.enqueue.token.bytes, token, sizeof m.cmd.enqueue.token.bytes);
    m.cmd.enqueue.request = request;
    m.cmd.enqueue.request_row = row;
    world_do(w, &m.cmd);
    *ret_id = effect(w, FSM_MSG_STORED, 0)->msg.msg_id;
    return status_of(w, FSM_MSG_STORED);
}

/* What half a million other messages do to the window. */
static void fill_window(struct world *w)
{
    for (uint64_t i = 1; i <= FSM_DEDUP_MAX; i++) {
        struct dedup_entry e = {.ms = w->now, .index = w->index};
        memcpy(e.token.bytes, &i, sizeof i);
        pr_dedup_add(&w->fsm->dedup, &e);
    }
}

static size_t request_rows(struct world *w)
{
    size_t n = 0;
    struct stage_iter *it =
        pr_stage_iter_new(pr_fsm_stage(w->fsm), KV_DEDUP, PR_SLICE_LIT("\xffk"), PR_SLICE_LIT("\xffl"));
    for (; pr_stage_iter_valid(it); pr_stage_iter_next(it))
        n++;
    pr_stage_iter_free(it);
    return n;
}

static void test_other_mail_does_not_shorten_the_time(void **state)
{
    struct world *w = *state;
    uint64_t first, id;
    w->now += FSM_DEDUP_MS / 2;
    assert_int_equal(put_request(w, 1, 77, true, &first), FSM_OK);
    assert_int_equal(put_request(w, 2, 77, false, &id), FSM_OK);
    assert_int_equal(request_rows(w), 1); /* older members write none, so neither do we without the flag */
    world_reopen(w);
    w->now += FSM_DEDUP_MS;
    fill_window(w);
    assert_int_equal(put_request(w, 1, 77, true, &id), FSM_DUPLICATE);
    assert_int_equal(id, first);
    assert_int_equal(put_request(w, 1, 78, true, &id), FSM_TAKEN);
    w->now++;
    assert_int_equal(put_request(w, 1, 78, true, &id), FSM_OK);
    w->now += 2 * FSM_DEDUP_MS;
    (void)put_mail(w, 1, 1);
    assert_int_equal(request_rows(w), 0);
}

static enum fsm_status put_imported(struct world *w)
{
    struct mail m;
    mail_init(&m, w, 1, 1);
    memset(m.cmd.enqueue.token.bytes, 1, sizeof m.cmd.enqueue.token.bytes);
    m.cmd.enqueue.lasting = true;
    world_do(w, &m.cmd);
    return status_of(w, FSM_MSG_STORED);
}

static void test_keys_of_imported_mail_last_90_days(void **state)
{
    struct world *w = *state;
    assert_int_equal(put_imported(w), FSM_OK);
    world_reopen(w);
    for (int day = 0; day < 90; day++) {
        w->now += 86400000;
        assert_int_equal(put_imported(w), FSM_DUPLICATE);
    }
    w->now++;
    assert_int_equal(put_imported(w), FSM_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_other_mail_does_not_shorten_the_time, setup, teardown),
        cmocka_unit_test_setup_teardown(test_keys_of_imported_mail_last_90_days, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
