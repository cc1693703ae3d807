/* Silences as rows, and in lists. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "scheduler/state/silence_book.h"

#define S(x) PR_SLICE_LIT(x)

static void test_row(void **state)
{
    struct silence in = {.about = MAIL_SILENCE_SENDER, .name = S("shop.example"), .destination = S("gmail.com"), .rule = S("gmail-domain-rate"),
                         .reply = S("421 4.7.28 too much"), .since_ms = 5, .until_ms = 600005},
                   out;
    struct pr_buf row = {0};
    (void)state;
    sched_silence_encode(&in, &row);
    assert_int_equal(sched_silence_decode(pr_buf_slice(&row), &out), 0);
    assert_int_equal(out.about, in.about);
    assert_true(pr_slice_eq(out.name, in.name) && pr_slice_eq(out.destination, in.destination));
    assert_true(pr_slice_eq(out.rule, in.rule) && pr_slice_eq(out.reply, in.reply));
    assert_int_equal(out.until_ms, in.until_ms);
    for (size_t n = 0; n < row.len; n++)
        assert_int_equal(sched_silence_decode(pr_slice_head(pr_buf_slice(&row), n), &out), PR_EPARSE);
    assert_int_equal(row.ptr[0], 1); /* older versions read it */
    row.ptr[0] = 3;
    assert_int_equal(sched_silence_decode(pr_buf_slice(&row), &out), PR_EVERSION);
    pr_buf_clear(&row);
    in.heed = (struct mail_heed){MAIL_HEED_SLOW, 10, 60000};
    in.eased = 2;
    sched_silence_encode(&in, &row);
    assert_int_equal(row.ptr[0], 2); /* they would take it for a silence */
    assert_int_equal(sched_silence_decode(pr_buf_slice(&row), &out), 0);
    assert_true(out.heed.how == MAIL_HEED_SLOW && out.heed.rate_count == 10 && out.heed.rate_per_ms == 60000 && out.eased == 2);
    for (size_t n = 0; n < row.len; n++)
        assert_int_equal(sched_silence_decode(pr_slice_head(pr_buf_slice(&row), n), &out), PR_EPARSE);
    pr_buf_fini(&row);
}

static void test_list(void **state)
{
    struct silences l = {.map = {0}};
    struct silence x = {.about = MAIL_SILENCE_SOURCE, .name = S("out1"), .destination = S("a.example"), .until_ms = 7}, site = x;
    size_t it = 0, n = 0;
    (void)state;
    assert_null(sched_silences_find(&l, MAIL_SILENCE_SOURCE, S("out1"), S("a.example")));
    assert_null(sched_silences_next(&l, &it));
    site.about = MAIL_SILENCE_SITE;
    site.name = S("");
    sched_silences_put(&l, &x);
    sched_silences_put(&l, &site);
    x.until_ms = 9;
    sched_silences_put(&l, &x);
    assert_int_equal(sched_silences_find(&l, MAIL_SILENCE_SOURCE, S("OUT1"), S("a.example"))->until_ms, 9);
    assert_int_equal(sched_silences_find(&l, MAIL_SILENCE_SITE, S(""), S("a.example"))->until_ms, 7);
    assert_null(sched_silences_find(&l, MAIL_SILENCE_SOURCE, S("out1"), S("b.example")));
    while (sched_silences_next(&l, &it) != NULL)
        n++;
    assert_int_equal(n, 2);
    sched_silences_remove(&l, &x);
    sched_silences_remove(&l, &x);
    assert_null(sched_silences_find(&l, MAIL_SILENCE_SOURCE, S("out1"), S("a.example")));
    sched_silences_fini(&l);
}

/* As a node does every second. until_ms 0: there is no silence. */
static void set(struct silence_book *b, uint64_t since_ms, uint64_t until_ms, uint64_t now_ms)
{
    struct silences l = {.map = {0}};
    struct silence x = {.about = MAIL_SILENCE_SOURCE, .name = S("out1"), .destination = S("a.example"), .since_ms = since_ms, .until_ms = until_ms};
    if (until_ms > 0)
        sched_silences_put(&l, &x);
    x.about = MAIL_SILENCE_TENANT;
    sched_silences_put(&l, &x);
    sched_silence_book_set(b, &l, now_ms, 1000);
    sched_silences_fini(&l);
}

static bool lasts(struct silence_book *b) { return sched_silence_book_lasts(b, S("a.example"), S("out1")); }

static void test_book(void **state)
{
    const uint64_t day = 24ULL * 3600 * 1000;
    struct silence_book *b = sched_silence_book_new();
    (void)state;
    assert_false(sched_silence_book_has(NULL, S("a.example"), S("out1")));
    set(b, 100000, 200000, 100000);
    uint64_t first = sched_silence_book_mark(b);
    assert_true(sched_silence_book_has(b, S("a.example"), S("out1")) && !lasts(b));
    assert_false(sched_silence_book_has(b, S("a.example"), S("out2")));
    set(b, 100000, 200000, 101000);
    assert_true(lasts(b) && sched_silence_book_mark(b) != first);
    set(b, 0, 0, 300000);
    assert_false(sched_silence_book_has(b, S("a.example"), S("out1")) || lasts(b));
    /* Refused again: it counts from the first refusal, unless that was long ago, or an operator has ended the silence. */
    set(b, 400000, 500000, 400000);
    assert_true(lasts(b));
    set(b, 0, 0, 450000);
    set(b, 460000, 560000, 460000);
    assert_false(lasts(b));
    set(b, 0, 0, 560000);
    set(b, 0, 0, 560001 + day);
    set(b, 560002 + day, 660000 + day, 560002 + day);
    assert_false(lasts(b));
    sched_silence_book_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_row), cmocka_unit_test(test_list), cmocka_unit_test(test_book)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
