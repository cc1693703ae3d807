/* The rows that say who has had a campaign. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/mail/heard.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"
#include "scheduler/storage/queue/tokens.h"
#include "tests/unit/queue/fsm_fixture.h"

#define DAY_MS UINT64_C(86400000)

static struct readers_id id_of(const char *tenant, const char *campaign)
{
    struct pr_arena arena = {0};
    struct readers_id id = pr_readers_id(pr_campaign_name(pr_slice_str(tenant), pr_slice_str(campaign), &arena));
    pr_arena_fini(&arena);
    return id;
}

/* Returns the id of the reader's message, which is new if the status is FSM_OK. */
static uint64_t send_to(struct world *w, const char *tenant, const char *campaign, uint32_t reader)
{
    struct pr_arena arena = {0};
    struct mail m;
    mail_init(&m, w, 1, 1);
    memcpy(m.cmd.enqueue.token.bytes, &reader, sizeof reader);
    m.cmd.enqueue.tenant = pr_campaign_name(pr_slice_str(tenant), pr_slice_str(campaign), &arena);
    m.cmd.enqueue.key_life = WIRE_KEY_READER;
    m.cmd.enqueue.request = WIRE_KEY_READER_REQUEST;
    m.cmd.enqueue.request_row = true;
    world_do(w, &m.cmd);
    pr_arena_fini(&arena);
    return effect(w, FSM_MSG_STORED, 0)->msg.msg_id;
}

static uint64_t deliver(struct world *w, uint64_t id)
{
    assert_int_equal(do_issue(w, id, 0, 1), FSM_OK);
    do_result(w, id, 0, 1, MAIL_OUTCOME_DELIVERED, 1);
    assert_false(exists(w, id));
    return id;
}

static uint64_t copy_of(struct world *w, struct readers_id id, uint32_t reader)
{
    struct fsm_token t = {.life = WIRE_KEY_READER, .readers.own.id = id};
    memcpy(t.token.bytes, &reader, sizeof reader);
    return pr_fsm_find_token(w->fsm, &t, w->now) == 0 ? t.msg_id : 0;
}

static void order(struct world *w, enum cmd_readers_op op, struct readers_id id, uint64_t time_ms)
{
    world_do(w, &(struct cmd){CMD_READERS, .readers = {op, readers_id_slice(&id), .time_ms = time_ms}});
}

static void begin(struct world *w) { order(w, CMD_READERS_BEGIN, (struct readers_id){0}, 0); }

static void test_a_campaign_stays_until_it_is_expired_without_mail(void **state)
{
    struct world *w = *state;
    const struct readers_id spring = id_of("shop", "spring");
    begin(w);
    uint64_t served = deliver(w, send_to(w, "shop", "spring", 1)), waiting = send_to(w, "shop", "spring", 2);
    world_reopen(w);
    w->now += 400 * DAY_MS;
    order(w, CMD_READERS_EXPIRE, spring, w->now);
    assert_int_equal(send_to(w, "shop", "spring", 1), served);
    assert_int_equal(do_admin(w, CMD_DELETE, waiting, 0), FSM_OK);
    assert_int_equal(copy_of(w, spring, 2), 0);
    order(w, CMD_READERS_RENEW, spring, w->now);
    order(w, CMD_READERS_EXPIRE, spring, w->now - 1); /* proposed before the run */
    assert_int_equal(copy_of(w, spring, 1), served);
    order(w, CMD_READERS_EXPIRE, spring, w->now);
    assert_int_equal(count_rows(w, KV_DEDUP), 0);
}

static void test_readers_go_with_their_tenant(void **state)
{
    struct world *w = *state;
    struct pr_buf item = {0};
    begin(w);
    uint64_t other = send_to(w, "shop2", "spring", 1), left = send_to(w, "shop", "spring", 1);
    size_t before = count_rows(w, KV_DEDUP);
    for (uint32_t i = 2; i < 1000; i++)
        (void)deliver(w, send_to(w, "shop", i % 100 == 0 ? "summer" : "spring", i));
    pr_mail_heard_encode(&(struct mail_heard){MAIL_EVENT_TENANT_DELETED, .quiet = true, .tenant = PR_SLICE_LIT("shop")},
                         &item);
    world_do(w, &(struct cmd){.type = CMD_HEARD, .heard.items = pr_buf_slice(&item)});
    assert_int_equal(count_rows(w, KV_DEDUP), before - 2);
    assert_int_equal(copy_of(w, id_of("shop2", "spring"), 1), other);
    w->now++;
    uint64_t next = send_to(w, "shop", "spring", 1);
    assert_int_equal(do_admin(w, CMD_DELETE, left, 0), FSM_OK);
    order(w, CMD_READERS_EXPIRE, id_of("shop", "spring"), w->now);
    assert_true(next != left && copy_of(w, id_of("shop", "spring"), 1) == next);
    pr_buf_fini(&item);
}

static void test_rows_of_the_earlier_release_stay_together(void **state)
{
    struct world *w = *state;
    const struct readers_id spring = id_of("shop", "spring");
    uint64_t first = deliver(w, send_to(w, "shop", "spring", 1));
    w->now += WIRE_KEY_READER_MS;
    uint64_t second = send_to(w, "shop", "spring", 2);
    assert_true(pr_fsm_remembers_mailings(w->fsm, w->now));
    begin(w);
    assert_false(pr_fsm_remembers_mailings(w->fsm, w->now)); /* a closed shard can hand them over now */
    assert_int_equal(send_to(w, "shop", "spring", 2), second);
    w->now += 80 * DAY_MS;
    (void)put_mail(w, 1, 1);
    assert_true(copy_of(w, spring, 1) == first && copy_of(w, spring, 2) == second);
    assert_int_equal(do_admin(w, CMD_DELETE, second, 0), FSM_OK);
    assert_int_equal(copy_of(w, spring, 2), 0);
    order(w, CMD_READERS_EXPIRE, (struct readers_id){0}, w->now);
    assert_int_equal(count_rows(w, KV_DEDUP), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_a_campaign_stays_until_it_is_expired_without_mail),
        CASE(test_readers_go_with_their_tenant),
        CASE(test_rows_of_the_earlier_release_stay_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
