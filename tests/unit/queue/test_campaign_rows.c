/* The rows that count each campaign of a shard. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/wire/messages.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"
#include "scheduler/storage/queue/rows.h"
#include "tests/unit/queue/fsm_fixture.h"

#define S PR_SLICE_LIT

static void count_up_to(struct world *w, uint64_t last_id)
{
    struct pr_arena arena = {0};
    const struct cmd c = pr_row_command(&(struct pr_row){ROW_CAMPAIGNS_COUNTED, .number = last_id}, &arena);
    world_do(w, &c);
    pr_arena_fini(&arena);
}

/* To two groups of three recipients. */
static uint64_t put_of(struct world *w, const char *tenant, const char *campaign, bool mixed)
{
    struct pr_arena arena = {0};
    struct pr_buf envelope = {0};
    const struct mail_envelope e = {.tenant = pr_slice_str(tenant), .campaign = pr_slice_str(campaign)};
    struct mail m;
    mail_init(&m, w, 2, 3);
    pr_wire_envelope_encode(&e, &envelope);
    m.cmd.enqueue.envelope = pr_arena_take(&arena, &envelope);
    m.cmd.enqueue.tenant = pr_campaign_name(e.tenant, mixed ? S(FLOW_MIXED_CAMPAIGNS) : e.campaign, &arena);
    world_do(w, &m.cmd);
    pr_arena_fini(&arena);
    return m.cmd.enqueue.msg_id;
}

static void put_and_delete(struct world *w, const char *tenant, const char *campaign)
{
    assert_int_equal(do_admin(w, CMD_DELETE, put_of(w, tenant, campaign, true), 0), FSM_OK);
}

static struct wire_campaign counts(struct world *w, const char *tenant, const char *campaign)
{
    struct pr_arena arena = {0};
    struct wire_campaign c;
    struct pr_slice name = pr_campaign_name(pr_slice_str(tenant), pr_slice_str(campaign), &arena);
    assert_int_equal(pr_campaign_read(pr_fsm_stage(w->fsm), name, &c), 0);
    pr_arena_fini(&arena);
    return c;
}

static void assert_spring(struct world *w, uint64_t accepted, uint64_t delivered, uint64_t messages, uint64_t waiting)
{
    const struct wire_campaign c = counts(w, "shop", "spring");
    assert_int_equal(c.accepted, accepted);
    assert_int_equal(c.delivered, delivered);
    assert_int_equal(c.messages, messages);
    assert_int_equal(c.recipients, waiting);
}

static bool count_one(void *n, struct pr_slice name, const struct wire_campaign *c)
{
    (void)name;
    (void)c;
    ++*(size_t *)n;
    return true;
}

static size_t rows_of(struct world *w, struct pr_slice tenant)
{
    size_t n = 0;
    assert_int_equal(pr_campaigns_each(pr_fsm_stage(w->fsm), tenant, S(""), count_one, &n), 0);
    return n;
}

static void test_counts_follow_the_mail(void **state)
{
    struct world *w = *state;
    count_up_to(w, UINT64_MAX);
    uint64_t own = put_of(w, "shop", "spring", false), mixed = put_of(w, "shop", "spring", true);
    (void)put_of(w, "shop2", "spring", false);
    (void)put_mail(w, 1, 1);
    assert_spring(w, 12, 0, 2, 12);
    assert_int_equal(do_issue(w, mixed, 0, 1), FSM_OK);
    do_result(w, mixed, 0, 1, MAIL_OUTCOME_DELIVERED, 3);
    world_reopen(w);
    assert_spring(w, 12, 3, 2, 9);
    assert_int_equal(do_admin(w, CMD_DELETE, own, 0), FSM_OK);
    assert_int_equal(do_admin(w, CMD_DELETE, mixed, 0), FSM_OK);
    assert_spring(w, 12, 3, 0, 0);
    assert_int_equal(rows_of(w, S("shop")), 1);
    assert_int_equal(rows_of(w, S("")), 2);
}

static void test_mail_of_an_earlier_release_is_counted_once(void **state)
{
    struct world *w = *state;
    uint64_t first = put_of(w, "shop", "spring", false), second = put_of(w, "shop", "spring", true);
    (void)put_of(w, "shop", "spring", false);
    assert_int_equal(rows_of(w, S("")), 0);
    count_up_to(w, first);
    assert_false(pr_campaigns_are_counted(pr_fsm_stage(w->fsm)));
    assert_int_equal(do_admin(w, CMD_DELETE, second, 0), FSM_OK);
    assert_spring(w, 6, 0, 1, 6);
    count_up_to(w, UINT64_MAX);
    count_up_to(w, first);
    world_reopen(w);
    count_up_to(w, UINT64_MAX);
    assert_true(pr_campaigns_are_counted(pr_fsm_stage(w->fsm)));
    assert_spring(w, 12, 0, 2, 12);
}

static void test_invented_names_displace_only_each_other(void **state)
{
    struct world *w = *state;
    struct pr_arena arena = {0};
    count_up_to(w, UINT64_MAX);
    put_and_delete(w, "shop", "spring");
    put_and_delete(w, "shop", "spring");
    uint64_t waiting = put_of(w, "shop", "waiting", false);
    for (unsigned i = 0; i < CAMPAIGN_RING_PLACES + 100; i++)
        put_and_delete(w, "shop", pr_arena_printf(&arena, "order-%u", i));
    assert_int_equal(rows_of(w, S("")), CAMPAIGN_RING_PLACES + 2);
    assert_spring(w, 12, 0, 0, 0);
    assert_int_equal(counts(w, "shop", "waiting").messages, 1);
    assert_int_equal(do_admin(w, CMD_DELETE, waiting, 0), FSM_OK);
    assert_int_equal(rows_of(w, S("")), CAMPAIGN_RING_PLACES + 1);
    pr_arena_fini(&arena);
}

static void test_names_go_with_their_tenant_or_person(void **state)
{
    struct world *w = *state;
    struct pr_buf item = {0};
    count_up_to(w, UINT64_MAX);
    size_t before = count_rows(w, KV_DEDUP);
    put_and_delete(w, "shop", "for ann@example.net");
    assert_int_equal(count_rows(w, KV_DEDUP), before);
    put_and_delete(w, "shop", "spring");
    put_and_delete(w, "shop2", "spring");
    before = count_rows(w, KV_DEDUP);
    pr_mail_heard_encode(&(struct mail_heard){MAIL_EVENT_TENANT_DELETED, .quiet = true, .tenant = S("shop")}, &item);
    world_do(w, &(struct cmd){.type = CMD_HEARD, .heard.items = pr_buf_slice(&item)});
    assert_int_equal(count_rows(w, KV_DEDUP), before - 2);
    assert_int_equal(rows_of(w, S("shop2")), 1);
    pr_buf_fini(&item);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_counts_follow_the_mail),
        CASE(test_mail_of_an_earlier_release_is_counted_once),
        cmocka_unit_test_setup_teardown(test_invented_names_displace_only_each_other, setup, teardown),
        CASE(test_names_go_with_their_tenant_or_person),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
