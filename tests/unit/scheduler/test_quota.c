/* The keeper of quotas, one rule at a time. All rules together, under faults: tests/sim/sim_quotas.c.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "scheduler/core/quota.h"
#include "scheduler/core/quota_bounds.h"
#include "tests/support/support.h"

enum { SHARDS = 2, DAY = 20000, NOON_MS = 12 * 3600 * 1000 };
static const unsigned days[] = {3, 50};
static const struct sched_quota by_calendar = {.budget_ms = 24ULL * 3600 * 1000, .calendar = true};

/* Each shard has one purse of each class, whose serial is the class. Rows are stored at once. */
struct rig {
    struct quota_keeper *keeper;
    struct pr_now now;
    struct sched_quota limit;
    uint64_t seq[SHARDS];
    struct quota_grant_item got[SHARDS][MAIL_CLASS_NR];
    uint64_t storing_id;
    struct quota_spent row;
    struct warmup_record record;
    bool storing_bounds[SHARDS];
    unsigned bounds_written;
};

static void on_grant(void *data, const struct quota_grant *g)
{
    struct rig *r = data;
    for (size_t i = 0; i < g->n; i++)
        r->got[g->shard][g->items[i].serial] = g->items[i];
}

static bool on_store(void *data, uint64_t id, const struct quota_spent *spent)
{
    struct rig *r = data;
    r->storing_id = id;
    r->row = *spent;
    if (spent->warmup != NULL)
        r->record = *spent->warmup;
    return true;
}

static bool on_store_bounds(void *data, uint32_t shard, struct pr_slice bounds)
{
    struct rig *r = data;
    assert_int_equal(bounds.len, QUOTA_PLACES);
    r->bounds_written++;
    return r->storing_bounds[shard] = true;
}

static bool source_is_unknown;

static bool on_calendar(void *data, struct pr_slice name, struct quota_calendar *ret)
{
    (void)data, (void)name;
    *ret = (struct quota_calendar){.days = days, .n_days = PR_ARRAY_LEN(days), .first_day = DAY};
    ret->unknown = source_is_unknown;
    return !source_is_unknown;
}

static void on_tell(void *data, struct pr_slice name, const struct warmup_record *r, uint64_t budget)
{
    (void)data, (void)name, (void)r, (void)budget;
}

static void pass(struct rig *r, uint64_t ms)
{
    r->now.mono.ms += ms;
    r->now.wall.ms += ms;
    for (bool more = true; more;) {
        sched_quota_keeper_tick(r->keeper, r->now);
        uint64_t id = r->storing_id;
        r->storing_id = 0;
        more = id != 0 || r->storing_bounds[0] || r->storing_bounds[1];
        if (id != 0)
            sched_quota_keeper_stored(r->keeper, r->now, id, r->row.period, r->row.spent, true);
        for (uint32_t s = 0; s < SHARDS; s++) {
            if (r->storing_bounds[s])
                sched_quota_keeper_bounds_stored(r->keeper, r->now, s, true);
            r->storing_bounds[s] = false;
        }
    }
    sched_quota_keeper_check(r->keeper);
}

static void say(struct rig *r, uint32_t shard, const struct quota_ask_item *it)
{
    const struct quota_ask ask = {.epoch = 1,
                                  .shard = shard,
                                  .session = 1,
                                  .seq = ++r->seq[shard],
                                  .items = it,
                                  .n = it != NULL,
                                  .sent = r->now.mono};
    assert_true(sched_quota_keeper_ask(r->keeper, r->now, &ask));
    pass(r, 0);
}

/* The purse has taken all that it was given. Returns the tickets that it gets now. */
static uint64_t state(struct rig *r, uint32_t shard, enum mail_class class_, struct quota_ask_item it)
{
    it.name = PR_SLICE_LIT("q");
    it.serial = it.class_ = class_;
    it.limit = r->limit;
    it.seen = r->got[shard][class_].total;
    it.empty = r->got[shard][class_].empty;
    say(r, shard, &it);
    return r->got[shard][class_].total - it.seen;
}

/* Sends mail until there are no more tickets, and returns how much. */
static uint64_t use_up(struct rig *r, enum mail_class class_)
{
    uint64_t sum = 0;
    for (uint64_t n; (n = state(r, 0, class_, (struct quota_ask_item){.want = 100})) > 0;)
        sum += n;
    return sum;
}

static struct rig *rig_new(struct sched_quota limit, const struct quota_spent *row, uint32_t listed)
{
    static const struct quota_keeper_actions actions = {on_grant, on_store, on_store_bounds, on_calendar, on_tell};
    struct rig *r = pr_new(struct rig);
    r->now = (struct pr_now){{1000}, {DAY * warmup_day_ms + NOON_MS}};
    r->limit = limit;
    r->keeper = sched_quota_keeper_new(0, 1, SHARDS, r->now.mono, &actions, r);
    if (row != NULL)
        sched_quota_keeper_spent(r->keeper, row);
    for (uint32_t s = 0; s < listed; s++)
        say(r, s, NULL);
    return r;
}

static void rig_free(struct rig *r)
{
    sched_quota_keeper_free(r->keeper);
    pr_free(r);
}

static void test_a_reserve_is_left_for_transactional_mail(void **unused)
{
    struct rig *r = rig_new((struct sched_quota){.budget = 20, .budget_ms = warmup_day_ms, .reserve = 2}, NULL, 1);
    (void)unused;
    assert_int_equal(use_up(r, MAIL_CLASS_BULK), 18);
    assert_true(r->got[0][MAIL_CLASS_BULK].empty);
    assert_int_equal(use_up(r, MAIL_CLASS_NORMAL), 0);
    assert_int_equal(use_up(r, MAIL_CLASS_TRANSACTIONAL), 2);
    rig_free(r);
}

static void test_a_default_reserve_follows_transactional_mail(void **unused)
{
    const struct sched_quota limit = {.budget = 20, .budget_ms = warmup_day_ms, .reserve = 2, .reserve_if_used = true};
    struct rig *r = rig_new(limit, NULL, 1);
    (void)unused;
    assert_int_equal(use_up(r, MAIL_CLASS_BULK), 20);
    assert_int_equal(use_up(r, MAIL_CLASS_TRANSACTIONAL), 0);
    struct rig *next = rig_new(limit, &r->row, 1);
    pass(next, 30 * warmup_day_ms);
    assert_int_equal(use_up(next, MAIL_CLASS_BULK), 18);
    rig_free(next);
    next = rig_new(limit, &r->row, 1);
    pass(next, 31 * warmup_day_ms);
    assert_int_equal(use_up(next, MAIL_CLASS_BULK), 20);
    rig_free(next);
    rig_free(r);
}

static void test_a_purse_learns_its_class_after_an_upgrade(void **unused)
{
    struct rig *r = rig_new((struct sched_quota){.budget = 2, .budget_ms = warmup_day_ms, .reserve = 1}, NULL, 1);
    struct quota_ask_item it = {.name = PR_SLICE_LIT("q"), .limit = r->limit, .class_ = MAIL_CLASS_NORMAL, .want = 1};
    (void)unused;
    assert_int_equal(use_up(r, MAIL_CLASS_BULK), 1);
    say(r, 0, &it);
    assert_int_equal(r->got[0][it.serial].total, 0);
    it.class_ = MAIL_CLASS_TRANSACTIONAL;
    say(r, 0, &it);
    assert_int_equal(r->got[0][it.serial].total, 1);
    rig_free(r);
}

static void test_a_stand_in_hands_back_when_its_loans_have_ended(void **unused)
{
    struct rig *r = rig_new((struct sched_quota){.connections = 5}, NULL, SHARDS);
    (void)unused;
    assert_int_equal(state(r, 0, MAIL_CLASS_NORMAL, (struct quota_ask_item){.want = 1}), 1);
    assert_false(sched_quota_keeper_drain(r->keeper));
    assert_int_equal(state(r, 0, MAIL_CLASS_NORMAL, (struct quota_ask_item){.busy = 1, .want = 2}), 0);
    assert_false(sched_quota_keeper_drain(r->keeper));
    assert_int_equal(state(r, 0, MAIL_CLASS_NORMAL, (struct quota_ask_item){.want = 2}), 0);
    assert_true(sched_quota_keeper_drain(r->keeper));
    rig_free(r);
}

static void test_a_rate_starts_empty_after_a_stand_in(void **unused)
{
    struct rig *r = rig_new((struct sched_quota){.rate_count = 1, .rate_per_ms = 60000}, NULL, SHARDS);
    (void)unused;
    pass(r, 600000);
    sched_quota_keeper_rates_from(r->keeper, r->now.mono);
    assert_int_equal(state(r, 0, MAIL_CLASS_NORMAL, (struct quota_ask_item){.want = 2}), 0);
    for (int s = 1; s <= 60; s++) {
        assert_int_equal(r->got[0][MAIL_CLASS_NORMAL].total, 0);
        say(r, 0, NULL);
        pass(r, 1000);
    }
    assert_int_equal(r->got[0][MAIL_CLASS_NORMAL].total, 1);
    rig_free(r);
}

static void test_tickets_are_lent_ahead_until_somebody_waits(void **unused)
{
    struct rig *r = rig_new((struct sched_quota){.connections = 40}, NULL, SHARDS);
    const struct quota_grant_item *first = &r->got[0][MAIL_CLASS_NORMAL];
    (void)unused;
    (void)state(r, 0, MAIL_CLASS_NORMAL, (struct quota_ask_item){.ahead = 100}); /* its bounds are stored first */
    assert_int_equal(state(r, 0, MAIL_CLASS_NORMAL, (struct quota_ask_item){.ahead = 100}), 5);
    assert_true(first->plenty);
    assert_int_equal(state(r, 0, MAIL_CLASS_NORMAL, (struct quota_ask_item){.spare = 5, .ahead = 100}), 0);
    uint32_t busy = 0;
    for (uint64_t n;
         (n = state(r, 1, MAIL_CLASS_NORMAL, (struct quota_ask_item){.busy = busy, .want = 40 - busy})) > 0;)
        busy += (uint32_t)n;
    assert_int_equal(busy, 35);
    assert_false(first->plenty);
    assert_int_equal(state(r, 0, MAIL_CLASS_NORMAL, (struct quota_ask_item){.back = 5, .ahead = 100}), 0);
    assert_true(r->got[1][MAIL_CLASS_NORMAL].total > 35);
    rig_free(r);
}

static void test_stored_rows_count(void **unused)
{
    const struct warmup_record record = {.first_day = DAY, .day = DAY, .lent = 2};
    struct quota_spent row = {PR_SLICE_LIT("q"), warmup_day_ms, DAY, 2, NULL};
    struct rig *r = rig_new((struct sched_quota){.budget = 10, .budget_ms = warmup_day_ms}, &row, 1);
    (void)unused;
    assert_int_equal(use_up(r, MAIL_CLASS_NORMAL), 8);
    rig_free(r);
    row.warmup = &record;
    r = rig_new(by_calendar, &row, 1);
    assert_int_equal(use_up(r, MAIL_CLASS_TRANSACTIONAL), 1);
    assert_int_equal(r->record.lent, 3);
    rig_free(r);
}

static void test_counts_that_a_recovery_has_lost_are_made_up(void **unused)
{
    const struct quota_spent row = {PR_SLICE_LIT("q"), warmup_day_ms, DAY, 100, NULL};
    const struct sched_quota limit = {.budget = 640, .budget_ms = warmup_day_ms};
    struct rig *r = rig_new(limit, &row, 1);
    (void)unused;
    sched_quota_keeper_recovered(r->keeper, r->now.wall.ms, 0);
    assert_int_equal(use_up(r, MAIL_CLASS_NORMAL), 640 - 100 - 640 / 64);
    rig_free(r);
    r = rig_new(limit, NULL, 1);
    sched_quota_keeper_recovered(r->keeper, r->now.wall.ms, r->now.wall.ms);
    assert_int_equal(use_up(r, MAIL_CLASS_NORMAL), 0);
    r->now.wall.ms += NOON_MS;
    assert_int_equal(use_up(r, MAIL_CLASS_NORMAL), 640);
    rig_free(r);
}

static void test_a_quota_recovers_from_a_clock_that_was_ahead(void **unused)
{
    const struct quota_spent row = {PR_SLICE_LIT("q"), warmup_day_ms, DAY + 8, 10, NULL};
    struct rig *r = rig_new((struct sched_quota){.budget = 10, .budget_ms = warmup_day_ms}, &row, 1);
    (void)unused;
    assert_int_equal(use_up(r, MAIL_CLASS_NORMAL), 10);
    rig_free(r);
}

static void test_a_complaint_repeats_the_day(void **unused)
{
    const struct quota_ask_item item = {.name = PR_SLICE_LIT("q")};
    struct rig *r = rig_new(by_calendar, NULL, 1);
    (void)unused;
    assert_int_equal(use_up(r, MAIL_CLASS_TRANSACTIONAL), 3);
    (void)sched_quota_keeper_ask(r->keeper, r->now,
                                 &(struct quota_ask){.items = &item, .n = 1, .complaint = PR_SLICE_LIT("421 no")});
    pass(r, 0);
    assert_string_equal(r->record.why, "421 no");
    assert_int_equal(r->record.lent, 3);
    for (unsigned day = 0; day < 2; day++) {
        assert_int_equal(state(r, 0, MAIL_CLASS_TRANSACTIONAL, (struct quota_ask_item){0}), 0);
        r->now.wall.ms += warmup_day_ms;
        pass(r, 10000);
        assert_false(r->got[0][MAIL_CLASS_TRANSACTIONAL].empty); /* it is told without asking */
        assert_int_equal(use_up(r, MAIL_CLASS_TRANSACTIONAL), days[day]);
    }
    rig_free(r);
}

static void test_a_keeper_that_reloads_last_lends_nothing_before(void **unused)
{
    struct rig *r = rig_new(by_calendar, NULL, 1);
    (void)unused;
    source_is_unknown = true;
    assert_int_equal(state(r, 0, MAIL_CLASS_TRANSACTIONAL, (struct quota_ask_item){.want = 1}), 0);
    assert_int_equal(state(r, 0, MAIL_CLASS_TRANSACTIONAL, (struct quota_ask_item){0}), 0);
    source_is_unknown = false;
    sched_quota_keeper_look(r->keeper, r->now);
    pass(r, 1000);
    assert_false(r->got[0][MAIL_CLASS_TRANSACTIONAL].empty);
    assert_int_equal(use_up(r, MAIL_CLASS_TRANSACTIONAL), days[0]);
    rig_free(r);
}

static void test_tickets_end_with_their_day(void **unused)
{
    struct rig *r = rig_new(by_calendar, NULL, 1);
    (void)unused;
    pass(r, NOON_MS - 700);
    assert_int_equal(state(r, 0, MAIL_CLASS_BULK, (struct quota_ask_item){.want = 1}), 1);
    assert_int_equal(r->got[0][MAIL_CLASS_BULK].use_ms, 700);
    rig_free(r);
}

static void test_the_loan_of_a_silent_shard_ends(void **unused)
{
    struct rig *r = rig_new((struct sched_quota){.connections = 2}, NULL, SHARDS);
    (void)unused;
    assert_int_equal(state(r, 1, MAIL_CLASS_BULK, (struct quota_ask_item){.want = 2}),
                     1); /* its bounds are raised for the other */
    assert_int_equal(state(r, 1, MAIL_CLASS_BULK, (struct quota_ask_item){.busy = 1, .want = 1}), 1);
    for (uint64_t ms = 0; ms < QUOTA_LOAN_MS; ms += 1000) {
        assert_int_equal(state(r, 0, MAIL_CLASS_BULK, (struct quota_ask_item){.want = 1}), 0);
        pass(r, 1000);
    }
    assert_int_equal(r->got[0][MAIL_CLASS_BULK].total, 1);
    rig_free(r);
}

static void test_a_silent_shard_does_not_hold_up_a_rate(void **unused)
{
    struct rig *r = rig_new((struct sched_quota){.rate_count = 1, .rate_per_ms = 1000}, NULL, SHARDS);
    (void)unused;
    pass(r, 1000);
    assert_int_equal(state(r, 1, MAIL_CLASS_BULK, (struct quota_ask_item){.want = 50}), 1);
    for (uint64_t ms = 0; ms < QUOTA_USE_MS + 2000; ms += 1000) {
        assert_int_equal(state(r, 0, MAIL_CLASS_BULK, (struct quota_ask_item){.want = 1}), 0);
        pass(r, 1000);
    }
    assert_int_equal(r->got[0][MAIL_CLASS_BULK].total, 1);
    assert_int_equal(r->got[1][MAIL_CLASS_BULK].total, 1);
    rig_free(r);
}

static void test_transactional_mail_recalls_unused_tickets(void **unused)
{
    struct rig *r = rig_new((struct sched_quota){.connections = 1}, NULL, SHARDS);
    (void)unused;
    assert_int_equal(state(r, 1, MAIL_CLASS_BULK, (struct quota_ask_item){.want = 1}), 1);
    assert_int_equal(state(r, 1, MAIL_CLASS_BULK, (struct quota_ask_item){.spare = 1}), 0);
    assert_false(r->got[1][MAIL_CLASS_BULK].recall);
    assert_int_equal(state(r, 0, MAIL_CLASS_TRANSACTIONAL, (struct quota_ask_item){.want = 1}), 0);
    assert_true(r->got[1][MAIL_CLASS_BULK].recall);
    assert_int_equal(state(r, 1, MAIL_CLASS_BULK, (struct quota_ask_item){.back = 1, .want = 1}), 0);
    assert_int_equal(r->got[0][MAIL_CLASS_TRANSACTIONAL].total, 1);
    rig_free(r);
}

static void test_steady_mail_writes_nothing(void **unused)
{
    struct rig *r = rig_new((struct sched_quota){.connections = 1}, NULL, SHARDS);
    (void)unused;
    assert_int_equal(state(r, 0, MAIL_CLASS_BULK, (struct quota_ask_item){.want = 1}), 1);
    unsigned before = r->bounds_written;
    for (int i = 0; i < 1000; i++) {
        assert_int_equal(state(r, 0, MAIL_CLASS_BULK, (struct quota_ask_item){.want = 1}), 1);
        pass(r, 1000);
    }
    assert_int_equal(r->bounds_written, before);
    rig_free(r);
}

static void test_bounds(void **unused)
{
    struct quota_bounds b = {0};
    struct pr_slice row;
    (void)unused;
    assert_int_equal(sched_bounds_get(&b, 7), UINT32_MAX);
    assert_false(sched_bounds_cover(&b, 7, 5));
    assert_true(sched_bounds_write(&b, &row));
    assert_false(sched_bounds_cover(&b, 7, 5));
    sched_bounds_written(&b, true);
    assert_true(sched_bounds_cover(&b, 7, 6));
    assert_int_equal(sched_bounds_get(&b, 7), 6);
    sched_bounds_lower(&b);
    assert_false(sched_bounds_write(&b, &row));
    sched_bounds_lower(&b);
    assert_true(sched_bounds_write(&b, &row));
    sched_bounds_written(&b, false); /* the log may have the lower one nevertheless */
    assert_false(sched_bounds_cover(&b, 7, 1));
}

/* The shard may get another leader at any moment. */
static void test_a_small_budget_stores_accepted_mail_at_once(void **unused)
{
    (void)unused;
    struct rig *r = rig_new(by_calendar, NULL, 1);
    assert_int_equal(use_up(r, MAIL_CLASS_TRANSACTIONAL), 3);
    (void)state(r, 0, MAIL_CLASS_TRANSACTIONAL, (struct quota_ask_item){.accepted = 2});
    assert_int_equal(r->record.accepted[MAIL_CLASS_TRANSACTIONAL], 2);
    rig_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_default_reserve_follows_transactional_mail),
        cmocka_unit_test(test_a_reserve_is_left_for_transactional_mail),
        cmocka_unit_test(test_a_purse_learns_its_class_after_an_upgrade),
        cmocka_unit_test(test_a_stand_in_hands_back_when_its_loans_have_ended),
        cmocka_unit_test(test_a_rate_starts_empty_after_a_stand_in),
        cmocka_unit_test(test_tickets_are_lent_ahead_until_somebody_waits),
        cmocka_unit_test(test_stored_rows_count),
        cmocka_unit_test(test_counts_that_a_recovery_has_lost_are_made_up),
        cmocka_unit_test(test_a_quota_recovers_from_a_clock_that_was_ahead),
        cmocka_unit_test(test_a_complaint_repeats_the_day),
        cmocka_unit_test(test_a_small_budget_stores_accepted_mail_at_once),
        cmocka_unit_test(test_a_keeper_that_reloads_last_lends_nothing_before),
        cmocka_unit_test(test_tickets_end_with_their_day),
        cmocka_unit_test(test_the_loan_of_a_silent_shard_ends),
        cmocka_unit_test(test_a_silent_shard_does_not_hold_up_a_rate),
        cmocka_unit_test(test_transactional_mail_recalls_unused_tickets),
        cmocka_unit_test(test_steady_mail_writes_nothing),
        cmocka_unit_test(test_bounds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
