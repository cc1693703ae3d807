/* The ring of events: found by message, dropped by age, read on from a position; and the replies of destinations. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/smtp/classify.h"
#include "scheduler/state/history.h"

enum { SMALL = 64 * 1024 };

static void reply(struct history *h, uint64_t id, enum mail_outcome outcome, uint16_t code, const char *text, const char *remote)
{
    struct history_event e = {.kind = HISTORY_REPLY, .at_ms = id, .msg_id = id, .outcome = (uint8_t)outcome, .code = code, .n = 1,
                              .text = {pr_slice_str(text), {NULL, 0}, pr_slice_str(remote)}};
    sched_history_add(h, &e);
}

static size_t count_of(struct history *h, uint64_t id)
{
    struct pr_buf b = {0};
    struct history_event e;
    uint64_t since;
    size_t n = 0;
    sched_history_of(h, id, &b, &since);
    for (struct pr_slice in = pr_buf_slice(&b); sched_history_next(&in, &e); n++)
        assert_int_equal(e.msg_id, id);
    pr_buf_fini(&b);
    return n;
}

/* Every message keeps its latest events until the ring overwrites them; no event is found twice or under another message's id. */
static void test_ring(void **state)
{
    (void)state;
    struct history *h = sched_history_new(SMALL);
    char text[400];
    memset(text, 'x', sizeof text);
    for (uint64_t i = 1; i <= 20000; i++) {
        struct history_event e = {.kind = HISTORY_SENT, .at_ms = i, .msg_id = i, .attempt = (uint32_t)i, .text = {pr_slice(text, i * 7 % sizeof text)}};
        sched_history_add(h, &e);
        e.kind = HISTORY_GONE;
        sched_history_add(h, &e);
        assert_int_equal(count_of(h, i), 2);
    }
    assert_int_equal(count_of(h, 1), 0);
    size_t known = 0;
    for (uint64_t i = 1; i <= 20000; i++)
        known += count_of(h, i);
    assert_in_range(known, 100, SMALL / 64);
    uint64_t since;
    struct pr_buf b = {0};
    sched_history_of(h, 20000, &b, &since);
    assert_in_range(since, 19000, 20000);
    pr_buf_fini(&b);
    sched_history_free(h);
}

/* The id in a Received field leads to the message, also among many, and to the copy that was stored. */
static void test_token(void **state)
{
    (void)state;
    struct history *h = sched_history_new(SMALL);
    uint64_t id = 0;
    char token[16] = "";
    for (uint64_t i = 1; i <= 5000; i++) {
        memcpy(token, &i, sizeof i);
        struct history_event e = {.kind = HISTORY_RECEIVED, .at_ms = i, .msg_id = 2 * i, .text = {PR_SLICE_LIT("envelope"), PR_SLICE_LIT("group"), pr_slice(token, sizeof token)}};
        sched_history_add(h, &e);
        e.msg_id++; /* handed over again */
        sched_history_add(h, &e);
        sched_history_add(h, &(struct history_event){.kind = HISTORY_QUEUED, .msg_id = 2 * i + i % 2});
        assert_true(sched_history_by_token(h, PR_SLICE_LIT(""), pr_slice(token, sizeof token), &id));
        assert_int_equal(id, 2 * i + i % 2);
    }
    memcpy(token, &(uint64_t){1}, sizeof(uint64_t));
    assert_false(sched_history_by_token(h, PR_SLICE_LIT(""), pr_slice(token, sizeof token), &id));
    assert_false(sched_history_by_token(h, PR_SLICE_LIT(""), pr_slice("", 0), &id));
    sched_history_free(h);
}

static void expect_end(struct history *h, uint64_t id, enum sched_history_end how, const char *text)
{
    struct pr_buf b = {0};
    enum sched_history_end found;
    assert_true(sched_history_end(h, id, &found, &b));
    assert_int_equal(found, how);
    assert_string_equal(pr_buf_cstr(&b), text);
    pr_buf_fini(&b);
}

static void test_end(void **state)
{
    (void)state;
    struct history *h = sched_history_new(SMALL);
    struct pr_buf b = {0};
    enum sched_history_end how;
    assert_false(sched_history_end(h, 1, &how, &b));
    reply(h, 1, MAIL_OUTCOME_TEMP, 450, "450 later", "mx");
    assert_false(sched_history_end(h, 1, &how, &b));
    reply(h, 1, MAIL_OUTCOME_DELIVERED, 250, "2.0.0", "mx.example");
    expect_end(h, 1, HISTORY_DELIVERED, "250 2.0.0 (mx.example)");
    reply(h, 1, MAIL_OUTCOME_PERM, 550, "550 5.1.1 nobody", "");
    expect_end(h, 1, HISTORY_BOUNCED, "550 5.1.1 nobody");
    reply(h, 1, MAIL_OUTCOME_DELIVERED, 250, "Ok", "");
    expect_end(h, 1, HISTORY_BOUNCED, "550 5.1.1 nobody");
    struct history_event gone = {.kind = HISTORY_GONE, .msg_id = 2, .code = HISTORY_DELETED};
    sched_history_add(h, &gone);
    expect_end(h, 2, HISTORY_DELETED, "");
    sched_history_free(h);
    pr_buf_fini(&b);
}

/* An attempt that the deliverer had to give back is not one. */
static void test_came_back(void **state)
{
    (void)state;
    static const struct {
        enum history_kind kind;
        uint16_t group;
        bool back;
    } events[] = {
        {HISTORY_SENT, 0, true},  {HISTORY_SENT, 1, false}, {HISTORY_RETURNED, 0, false}, {HISTORY_REPLY, 1, false},
        {HISTORY_SENT, 0, false}, {HISTORY_REPLY, 0, false}, {HISTORY_SENT, 1, false},
    };
    struct history *h = sched_history_new(SMALL);
    struct pr_buf b = {0};
    struct history_event e;
    uint64_t since;
    size_t n = 0;
    for (size_t i = 0; i < sizeof events / sizeof *events; i++)
        sched_history_add(h, &(struct history_event){.kind = events[i].kind, .msg_id = 7, .group = events[i].group});
    sched_history_of(h, 7, &b, &since);
    for (struct pr_slice in = pr_buf_slice(&b); sched_history_next(&in, &e); n++)
        assert_int_equal(sched_history_came_back(&e, in), events[n].back);
    assert_int_equal(n, sizeof events / sizeof *events);
    sched_history_free(h);
    pr_buf_fini(&b);
}

static size_t events_in(struct pr_buf *b)
{
    struct history_event e;
    size_t n = 0;
    for (struct pr_slice in = pr_buf_slice(b); sched_history_next(&in, &e);)
        n++;
    pr_buf_clear(b);
    return n;
}

/* A reader says where it was: anything may come back, and nothing may be read but whole records. */
static void test_after(void **state)
{
    (void)state;
    struct history *h = sched_history_new(SMALL);
    struct pr_buf b = {0};
    uint64_t at = UINT64_MAX;
    assert_true(sched_history_after(h, PR_SLICE_LIT(""), &at, 10, &b));
    assert_int_equal(b.len, 0);
    for (uint64_t i = 0; i < 25; i++)
        reply(h, i, MAIL_OUTCOME_DELIVERED, 250, "Ok", "");
    assert_true(sched_history_after(h, PR_SLICE_LIT(""), &at, 10, &b));
    assert_int_equal(events_in(&b), 10);
    uint64_t middle = at;
    assert_true(sched_history_after(h, PR_SLICE_LIT(""), &at, 100, &b));
    assert_int_equal(events_in(&b), 15);
    assert_true(sched_history_after(h, PR_SLICE_LIT(""), &at, 100, &b));
    assert_int_equal(b.len, 0);
    for (uint64_t bad = 0; bad < 5000; bad++) {
        uint64_t p = bad;
        (void)sched_history_after(h, PR_SLICE_LIT(""), &p, 3, &b);
        assert_in_range(events_in(&b), 0, 3);
    }
    for (uint64_t i = 0; i < 5000; i++)
        reply(h, i, MAIL_OUTCOME_DELIVERED, 250, "Ok", "");
    assert_false(sched_history_after(h, PR_SLICE_LIT(""), &middle, 10, &b)); /* what was there is gone */
    assert_int_equal(events_in(&b), 10);
    sched_history_free(h);
    pr_buf_fini(&b);
}

/* Over many rounds of the ring, a tenant that keeps up gets all its events, and none of the flood. */
static void test_of_tenant(void **state)
{
    (void)state;
    struct history *h = sched_history_new(SMALL);
    struct pr_buf b = {0};
    uint64_t often = 0, seldom = 0;
    for (uint64_t i = 1; i <= 20000; i++) {
        bool own = i % 300 == 290;
        sched_history_add(h, &(struct history_event){.kind = HISTORY_RECEIVED, .msg_id = i, .tenant = pr_slice_str(own ? "shop" : "flood")});
        reply(h, i, MAIL_OUTCOME_DELIVERED, 250, "Ok", "");
        assert_true(sched_history_after(h, PR_SLICE_LIT("shop"), &often, 10, &b));
        assert_int_equal(events_in(&b), own ? 2 : 0);
        if (i % 300 != 0)
            continue;
        assert_true(sched_history_after(h, PR_SLICE_LIT("shop"), &seldom, 10, &b));
        assert_int_equal(events_in(&b), 2);
    }
    sched_history_free(h);
    pr_buf_fini(&b);
}

static void test_replies(void **state)
{
    (void)state;
    struct history *h = sched_history_new(SMALL);
    struct pr_slice name = PR_SLICE_LIT("dest.example");
    struct replies r;
    assert_false(sched_history_replies(h, name, &r));
    for (uint64_t i = 0; i < 60; i++)
        sched_history_reply(h, name, MAIL_OUTCOME_DELIVERED, 250,
                            i % 2 == 0 ? PR_SLICE_LIT("Ok a") : PR_SLICE_LIT("Ok b"), i);
    sched_history_reply(h, name, MAIL_OUTCOME_TEMP, 450, PR_SLICE_LIT("450 later"), 70);
    sched_history_reply(h, name, MAIL_OUTCOME_PERM, 550, PR_SLICE_LIT("550 no"), 71);
    sched_history_reply(h, name, MAIL_OUTCOME_TEMP, 450, PR_SLICE_LIT("450 later"), 72);
    assert_true(sched_history_replies(h, name, &r));
    assert_int_equal(r.n_strip, REPLIES_STRIP);
    assert_int_equal(r.strip[REPLIES_STRIP - 1], MAIL_OUTCOME_TEMP);
    assert_int_equal(r.n, 3); /* successes are one, whatever their texts */
    assert_int_equal(r.seen[0].count, 2);
    assert_int_equal(r.seen[2].count, 60);
    for (unsigned i = 0; i < 3 * REPLIES_MAX; i++) {
        char text[20];
        int n = snprintf(text, sizeof text, "451 %u", i);
        sched_history_reply(h, name, MAIL_OUTCOME_TEMP, 451, pr_slice(text, (size_t)n), 100 + i);
    }
    assert_true(sched_history_replies(h, name, &r));
    assert_int_equal(r.n, REPLIES_MAX);
    assert_memory_equal(r.seen[0].text, "451 23", 6);
    /* Unknown destinations push each other out, but not the one that is in use. */
    for (unsigned i = 0; i < 5000; i++) {
        char text[20];
        int n = snprintf(text, sizeof text, "d%u.example", i);
        sched_history_reply(h, pr_slice(text, (size_t)n), MAIL_OUTCOME_DELIVERED, 250, PR_SLICE_LIT(""), 200);
        sched_history_reply(h, name, MAIL_OUTCOME_DELIVERED, 250, PR_SLICE_LIT(""), 200);
    }
    assert_true(sched_history_replies(h, name, &r));
    assert_false(sched_history_replies(h, PR_SLICE_LIT("d0.example"), &r));
    sched_history_free(h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ring), cmocka_unit_test(test_token), cmocka_unit_test(test_came_back), cmocka_unit_test(test_end), cmocka_unit_test(test_after), cmocka_unit_test(test_of_tenant),
                                       cmocka_unit_test(test_replies)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
