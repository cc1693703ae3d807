/* The suppression list in the state machine: whom an entry stops, any order of changes, ends, restarts. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <stdio.h>
#include <cmocka.h>

#include "scheduler/storage/queue/suppress_index.h"
#include "scheduler/storage/queue/suppress_news.h"
#include "scheduler/storage/queue/suppress_read.h"
#include "fsm_fixture.h"

#define S PR_SLICE_LIT
#define NONE MAIL_CAUSE_NR

static const uint64_t DAY = 24 * 3600 * 1000;
static const struct mail_suppress_rules rules = {{MAIL_CLASS_TRANSACTIONAL, MAIL_CLASS_TRANSACTIONAL, MAIL_CLASS_NORMAL, MAIL_CLASS_NORMAL}};

static void change(struct world *w, struct mail_suppression e)
{
    struct pr_buf items = {0};
    e.at_ms = e.at_ms == 0 ? ++w->now : e.at_ms;
    pr_mail_suppression_encode(&e, &items);
    world_do(w, &(struct cmd){.type = CMD_HEARD, .heard = {.items = pr_buf_slice(&items)}});
    pr_buf_fini(&items);
}

static struct suppress_counts counts(struct world *w)
{
    struct suppress_counts c;
    assert_int_equal(pr_suppress_read_counts(pr_fsm_stage(w->fsm), &c), 0);
    return c;
}

static enum mail_cause ask(struct world *w, struct mail_suppress_query q)
{
    enum mail_cause cause;
    int err = pr_suppress_find(&(struct suppress_source){pr_fsm_stage(w->fsm), NULL, counts(w).rows_of_all > 0, w->now}, &q, &rules, &cause);
    assert_true(err == 0 || err == PR_ENOTFOUND);
    return err == 0 ? cause : NONE;
}

static enum mail_cause why(struct world *w, const char *address, const char *tenant, const char *list, enum mail_class class_)
{
    return ask(w, (struct mail_suppress_query){pr_slice_str(address), pr_slice_str(tenant), pr_slice_str(list), .class_ = class_});
}

static void test_whom_an_entry_stops(void **state)
{
    struct world *w = world_new(false);
    (void)state;
    change(w, (struct mail_suppression){.address = S("Dead@B\xc3\x9c" "cher.example"), .tenant = S("a"), .cause = MAIL_CAUSE_BOUNCE});
    change(w, (struct mail_suppression){.address = S("left@x.example"), .tenant = S("a"), .list = S("News"), .cause = MAIL_CAUSE_UNSUBSCRIBE});
    change(w, (struct mail_suppression){.address = S("own@x.example"), .tenant = S("a")});
    change(w, (struct mail_suppression){.address = S("all@x.example")});
    world_reopen(w);
    assert_int_equal(why(w, "\"dead\"@XN--BCHER-KVA.example", "a", "", MAIL_CLASS_TRANSACTIONAL), MAIL_CAUSE_BOUNCE);
    assert_int_equal(why(w, "dead@xn--bcher-kva.example", "ab", "", MAIL_CLASS_BULK), NONE);
    assert_int_equal(why(w, "left@x.example", "a", "news", MAIL_CLASS_NORMAL), MAIL_CAUSE_UNSUBSCRIBE);
    assert_int_equal(why(w, "left@x.example", "a", "news", MAIL_CLASS_TRANSACTIONAL), NONE);
    assert_int_equal(why(w, "left@x.example", "a", "offers", MAIL_CLASS_BULK), NONE);
    assert_int_equal(why(w, "left@x.example", "a", "", MAIL_CLASS_BULK), NONE);
    assert_int_equal(why(w, "all@x.example", "b", "news", MAIL_CLASS_TRANSACTIONAL), MAIL_CAUSE_MANUAL);
    assert_int_equal(ask(w, (struct mail_suppress_query){.address = S("own@x.example"), .tenant = S("a"), .tenant_open = true}), NONE);
    assert_int_equal(ask(w, (struct mail_suppress_query){.address = S("all@x.example"), .tenant = S("a"), .tenant_open = true}), MAIL_CAUSE_MANUAL);
    world_free(w);
}

static bool on_entry(void *data, const struct mail_suppression *e)
{
    *(uint64_t *)data += pr_hash(e->address, pr_hash(e->list, e->at_ms * 4 + e->cause));
    return false;
}

/* Page by page, with one row on each. */
static uint64_t sum_of_entries(struct world *w)
{
    struct pr_buf cursor = {0};
    uint64_t sum = 0;
    do
        assert_int_equal(pr_suppress_scan(pr_fsm_stage(w->fsm), S(""), &cursor, 1000, w->now, on_entry, &sum), 0);
    while (cursor.len > 0);
    pr_buf_fini(&cursor);
    return sum;
}

/* Each shard reads the logs in another order, and some events twice. */
static void test_the_latest_time_wins_in_any_order(void **state)
{
    static const char *const addresses[] = {"a@x.example", "b@x.example"}, *const lists[] = {"", "news"};
    static const int rank[] = {[MAIL_AUTHORITY_TENANT] = 0, [MAIL_AUTHORITY_USUAL] = 1, [MAIL_AUTHORITY_OPERATOR] = 2};
    struct mail_suppression changes[24];
    struct pr_rng rng;
    (void)state;
    pr_rng_init(&rng, 18);
    for (unsigned round = 0; round < 100; round++) {
        uint64_t expected = 0;
        for (size_t i = 0; i < PR_ARRAY_LEN(changes); i++)
            changes[i] = (struct mail_suppression){.address = pr_slice_str(addresses[pr_rng_next(&rng) % 2]), .tenant = S("t"),
                                                   .list = pr_slice_str(lists[pr_rng_next(&rng) % 2]), .at_ms = NOW0 - 100 + i,
                                                   .cause = (enum mail_cause)(pr_rng_next(&rng) % MAIL_CAUSE_NR),
                                                   .authority = (enum mail_authority)(round < 50 ? 0 : pr_rng_next(&rng) % MAIL_AUTHORITY_NR),
                                                   .removed = pr_rng_next(&rng) % 4 == 0};
        for (size_t i = 0; i < PR_ARRAY_LEN(changes); i++) {
            bool stays = !changes[i].removed;
            for (size_t k = i + 1; k < PR_ARRAY_LEN(changes); k++)
                stays = stays && !(changes[k].address.ptr == changes[i].address.ptr && changes[k].list.ptr == changes[i].list.ptr &&
                                   rank[changes[k].authority] >= rank[changes[i].authority] &&
                                   (changes[k].removed || changes[k].cause == changes[i].cause));
            if (stays)
                (void)on_entry(&expected, &changes[i]);
        }
        struct world *w = world_new(round % 2 == 0);
        for (size_t i = 0; i < 2 * PR_ARRAY_LEN(changes); i++)
            change(w, changes[i < PR_ARRAY_LEN(changes) ? pr_rng_next(&rng) % PR_ARRAY_LEN(changes) : i * 7 % PR_ARRAY_LEN(changes)]);
        assert_int_equal(sum_of_entries(w), expected);
        world_free(w);
    }
}

static size_t rows_in_store(struct world *w)
{
    struct stage *s = pr_fsm_stage(w->fsm);
    size_t n = 0;
    pr_stage_lock(s);
    struct stage_iter *it = pr_stage_iter_new(s, KV_DEDUP, S("\xffs"), S("\xfft"));
    for (; pr_stage_iter_valid(it); pr_stage_iter_next(it))
        n++;
    pr_stage_iter_free(it);
    pr_stage_unlock(s);
    return n;
}

static void test_what_has_ended_goes(void **state)
{
    char address[32];
    (void)state;
    for (int spill = 0; spill < 2; spill++) {
        struct world *w = world_new(spill);
        for (unsigned i = 0; i < 1500; i++) {
            (void)snprintf(address, sizeof address, "u%u@x.example", i);
            change(w, (struct mail_suppression){.address = pr_slice_str(address), .cause = MAIL_CAUSE_BOUNCE, .until_ms = w->now + DAY});
        }
        change(w, (struct mail_suppression){.address = S("u1@x.example"), .cause = MAIL_CAUSE_COMPLAINT});
        change(w, (struct mail_suppression){.address = S("u2@x.example"), .removed = true});
        assert_int_equal(counts(w).entries[MAIL_CAUSE_BOUNCE], 1499);
        w->now += 2 * DAY;
        assert_int_equal(why(w, "u3@x.example", "t", "", MAIL_CLASS_BULK), NONE);
        world_reopen(w);
        change(w, (struct mail_suppression){.removed = true});
        change(w, (struct mail_suppression){.removed = true});
        assert_int_equal(counts(w).entries[MAIL_CAUSE_BOUNCE], 0);
        assert_int_equal(counts(w).rows, 2);
        assert_int_equal(why(w, "u1@x.example", "t", "", MAIL_CLASS_BULK), MAIL_CAUSE_COMPLAINT);
        w->now += SUPPRESS_MARK_DAYS * DAY;
        change(w, (struct mail_suppression){.removed = true});
        assert_int_equal(rows_in_store(w), 1);
        assert_int_equal(counts(w).first_end_ms, 0);
        world_free(w);
    }
}

static void test_a_full_row_stops_all_lists(void **state)
{
    struct world *w = world_new(false);
    char list[32];
    (void)state;
    for (unsigned i = 0; i < 10 * SUPPRESS_ROW_ENTRIES; i++) {
        (void)snprintf(list, sizeof list, "list%u", i);
        change(w, (struct mail_suppression){.address = S("a@x.example"), .list = pr_slice_str(list), .cause = MAIL_CAUSE_UNSUBSCRIBE});
        assert_int_equal(why(w, "a@x.example", "t", list, MAIL_CLASS_BULK), MAIL_CAUSE_UNSUBSCRIBE);
    }
    assert_int_equal(counts(w).entries[MAIL_CAUSE_UNSUBSCRIBE], SUPPRESS_ROW_ENTRIES + 1);
    world_free(w);
}

struct moving {
    struct world *zero;
    struct pr_buf copies, drops;
};

static bool on_stored(void *data, const struct mail_suppression *e)
{
    struct moving *m = data;
    struct mail_heard h = pr_mail_suppression_item(e);
    assert_int_equal(pr_suppress_covers(pr_fsm_stage(m->zero->fsm), e, m->zero->now, &h.elsewhere), 0);
    pr_mail_heard_encode(&h, h.elsewhere ? &m->drops : &m->copies);
    return true;
}

static void apply_items(struct world *w, struct pr_buf *items)
{
    if (items->len > 0)
        world_do(w, &(struct cmd){.type = CMD_HEARD, .heard = {.items = pr_buf_slice(items)}});
    pr_buf_fini(items);
}

/* One pass of scheduler/events/list_mover.c. `late` reaches the shard between the scan and the drop. */
static void move_once(struct world *from, struct world *zero, const struct mail_suppression *late)
{
    struct moving m = {.zero = zero};
    struct pr_buf cursor = {0};
    assert_int_equal(pr_suppress_scan(pr_fsm_stage(from->fsm), S(""), &cursor, 1000, SUPPRESS_ALL_STORED, on_stored, &m), 0);
    if (late != NULL)
        change(from, *late);
    apply_items(zero, &m.copies);
    apply_items(from, &m.drops);
    pr_buf_fini(&cursor);
}

static void test_a_list_moves_whole(void **state)
{
    static const char *const addresses[] = {"a@x.example", "b@x.example"}, *const lists[] = {"", "news"};
    struct pr_rng rng;
    (void)state;
    pr_rng_init(&rng, 31);
    for (unsigned round = 0; round < 50; round++) {
        struct world *zero = world_new(false), *other = world_new(round % 2 == 0), *whole = world_new(false);
        for (unsigned i = 0; i < 24; i++) {
            const struct mail_suppression e = {.address = pr_slice_str(addresses[pr_rng_next(&rng) % 2]), .tenant = S("t"),
                                               .list = pr_slice_str(lists[pr_rng_next(&rng) % 2]), .at_ms = NOW0 - DAY + i * 60000ULL,
                                               .cause = (enum mail_cause)(pr_rng_next(&rng) % MAIL_CAUSE_NR),
                                               .removed = pr_rng_next(&rng) % 4 == 0};
            uint64_t where = pr_rng_next(&rng) % 4;
            change(whole, e);
            if (where <= 1)
                change(zero, e);
            if (where == 3)
                move_once(other, zero, &e);
            else if (where >= 1)
                change(other, e);
        }
        move_once(other, zero, NULL);
        move_once(other, zero, NULL);
        assert_int_equal(sum_of_entries(zero), sum_of_entries(whole));
        assert_int_equal(counts(other).rows + rows_in_store(other), 0);
        world_free(zero);
        world_free(other);
        world_free(whole);
    }
}

static void test_a_full_row_moves(void **state)
{
    struct world *zero = world_new(false), *other = world_new(false);
    char list[32];
    (void)state;
    for (unsigned i = 0; i < SUPPRESS_ROW_ENTRIES + 2; i++) {
        (void)snprintf(list, sizeof list, "list%u", i);
        change(i < SUPPRESS_ROW_ENTRIES ? zero : other, (struct mail_suppression){.address = S("a@x.example"), .list = pr_slice_str(list)});
    }
    move_once(other, zero, NULL);
    move_once(other, zero, NULL);
    assert_int_equal(counts(other).rows, 0);
    assert_int_equal(why(zero, "a@x.example", "t", list, MAIL_CLASS_BULK), MAIL_CAUSE_MANUAL);
    world_free(zero);
    world_free(other);
}

static void test_a_removal_in_shard_0_overrules_a_copy(void **state)
{
    struct world *zero = world_new(false), *other = world_new(false);
    const struct suppress_source copy = {pr_fsm_stage(other->fsm), pr_fsm_stage(zero->fsm), true, NOW0};
    const struct mail_suppress_query q = {.address = S("a@x.example"), .class_ = MAIL_CLASS_BULK};
    enum mail_cause cause;
    (void)state;
    change(other, (struct mail_suppression){.address = q.address, .at_ms = NOW0 - 3});
    assert_int_equal(pr_suppress_find(&copy, &q, &rules, &cause), 0);
    change(zero, (struct mail_suppression){.address = q.address, .at_ms = NOW0 - 2, .removed = true});
    assert_int_equal(pr_suppress_find(&copy, &q, &rules, &cause), PR_ENOTFOUND);
    change(other, (struct mail_suppression){.address = q.address, .at_ms = NOW0 - 1});
    assert_int_equal(pr_suppress_find(&copy, &q, &rules, &cause), 0);
    world_free(zero);
    world_free(other);
}

static bool is_news(struct world *w, uint64_t seen, struct pr_slice address)
{
    uint8_t bits[SUPPRESS_SLOTS / 8] = {0};
    struct pr_buf scratch = {0};
    uint16_t slot = pr_suppress_slot(address, &scratch);
    pr_buf_fini(&scratch);
    return pr_suppress_news_take(pr_fsm_suppress_news(w->fsm), &seen, bits) && (bits[slot / 8] >> slot % 8 & 1) != 0;
}

static void test_a_slow_reader_misses_no_news(void **state)
{
    struct world *w = world_new(false);
    uint64_t seen = pr_fsm_suppress_news(w->fsm)->n;
    (void)state;
    change(w, (struct mail_suppression){.address = S("Ann@X.example")});
    assert_true(is_news(w, seen, S("ann@x.example")));
    assert_false(is_news(w, seen, S("bob@x.example")));
    for (unsigned i = 0; i < SUPPRESS_NEWS_KEPT; i++)
        change(w, (struct mail_suppression){.address = S("eve@x.example")});
    assert_true(is_news(w, seen, S("ann@x.example")));
    world_free(w);
}

static void test_question_of_an_ingress(void **state)
{
    const struct mail_suppress_query q = {S("a@x.example"), S("shop"), S("news.shop.example"), MAIL_CLASS_BULK, .tenant_open = true};
    struct mail_suppress_query got;
    struct pr_buf key = {0};
    (void)state;
    assert_true(pr_mail_suppress_query_format(&q, 128, &key) && pr_mail_suppress_query_parse(pr_buf_slice(&key), &got));
    assert_true(pr_slice_eq(got.address, q.address) && pr_slice_eq(got.tenant, q.tenant) && pr_slice_eq(got.list, q.list));
    assert_true(got.class_ == q.class_ && got.tenant_open);
    assert_true(pr_mail_suppress_query_format(&q, 30, &key) && pr_mail_suppress_query_parse(pr_buf_slice(&key), &got) && got.list.len == 0);
    assert_false(pr_mail_suppress_query_format(&q, 20, &key));
    assert_false(pr_mail_suppress_query_parse(S("suppress/7=a@x\n"), &got) || pr_mail_suppress_query_parse(S("screen/1"), &got));
    pr_buf_fini(&key);
}

static uint64_t space(struct world *w, const char *tenant)
{
    uint64_t bytes;
    assert_int_equal(pr_suppress_space(pr_fsm_stage(w->fsm), pr_slice_str(tenant), &bytes), 0);
    return bytes;
}

static void test_the_index_is_built_while_the_list_changes(void **state)
{
    static const char *const tenants[] = {"t", "tt"};
    struct world *w = world_new(false);
    struct pr_buf cursor = {0};
    uint64_t sum = 0;
    (void)state;
    for (unsigned i = 0; i < 400; i++) {
        char address[32];
        (void)snprintf(address, sizeof address, "%u@x.example", i * 37 % 101);
        change(w, (struct mail_suppression){.address = pr_slice_str(address), .tenant = pr_slice_str(tenants[i % 2]),
                                            .reason = pr_slice("reason", i % 7), .until_ms = w->now + DAY, .removed = i % 5 == 0});
        if (i >= 150)
            world_do(w, &(struct cmd){.type = CMD_INDEX, .n_messages = 2});
        if (i == 180)
            world_reopen(w);
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(tenants); i++)
        do
            assert_int_equal(pr_suppress_scan_tenant(pr_fsm_stage(w->fsm), pr_slice_str(tenants[i]), &cursor, 1000, w->now, on_entry, &sum), 0);
        while (cursor.len > 0);
    assert_int_equal(sum, sum_of_entries(w));
    assert_true(space(w, "t") > 101 * SUPPRESS_ROW_OVERHEAD && space(w, "t") + space(w, "tt") == space(w, ""));
    w->now += 40 * DAY;
    change(w, (struct mail_suppression){.removed = true});
    assert_int_equal(space(w, ""), 0);
    pr_buf_fini(&cursor);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_index_is_built_while_the_list_changes),
        cmocka_unit_test(test_whom_an_entry_stops),        cmocka_unit_test(test_the_latest_time_wins_in_any_order),
        cmocka_unit_test(test_what_has_ended_goes),        cmocka_unit_test(test_a_full_row_stops_all_lists),
        cmocka_unit_test(test_question_of_an_ingress),     cmocka_unit_test(test_a_list_moves_whole),
        cmocka_unit_test(test_a_full_row_moves),           cmocka_unit_test(test_a_removal_in_shard_0_overrules_a_copy),
        cmocka_unit_test(test_a_slow_reader_misses_no_news),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
