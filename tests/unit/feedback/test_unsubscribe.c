/* Unsubscribe links, and what a header says about its list. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/delivery/feedback/facts.h"
#include "common/delivery/feedback/unsubscribe.h"

static const struct feedback_keys keys = {{{"new", 3}, {"old", 3}}, 2}, old = {{{"old", 3}}, 1};
static const struct unsubscribe_wish ann = {3, 77, 5, MAIL_CLASS_BULK, {"shop", 4}, {"news", 4}, {"may", 3}, {"ann@dest.example", 16}, {"", 0}, {"", 0}};

static void expect_ann(struct pr_slice token)
{
    struct pr_buf room = {0};
    struct unsubscribe_wish w;
    assert_true(pr_unsubscribe_read(&keys, token, &room, &w));
    assert_true(w.shard == 3 && w.msg_id == 77 && w.group == 5 && w.class_ == MAIL_CLASS_BULK && pr_slice_eq(w.tenant, ann.tenant) && pr_slice_eq(w.list, ann.list) &&
                pr_slice_eq(w.campaign, ann.campaign) && pr_slice_eq(w.address, ann.address));
    pr_buf_fini(&room);
}

static void test_a_link_that_was_sent_keeps_working(void **state)
{
    (void)state;
    expect_ann(PR_SLICE_LIT("9DPHtKaex1ZqZ0BPIJdsRufMR0w-iYwPKoPETxVsH8uh0dj4HrRJPbvblAWZIH58uQ4nDeuP2nN5FQCds9Y-TtVG"));
}

static void test_only_the_whole_token_counts(void **state)
{
    (void)state;
    struct pr_buf t = {0}, room = {0};
    struct unsubscribe_wish w;
    assert_true(pr_unsubscribe_token(&keys, &ann, &t));
    expect_ann(pr_buf_slice(&t));
    assert_false(pr_unsubscribe_read(&old, pr_buf_slice(&t), &room, &w));
    for (size_t i = 0; i < t.len; i++) {
        char was = t.ptr[i];
        assert_false(pr_unsubscribe_read(&keys, pr_slice(t.ptr, i), &room, &w));
        t.ptr[i] = was == 'A' ? 'B' : 'A';
        assert_false(pr_unsubscribe_read(&keys, pr_buf_slice(&t), &room, &w));
        t.ptr[i] = was;
    }
    pr_buf_fini(&t);
    pr_buf_fini(&room);
}

static void test_the_longest_fits_a_line(void **state)
{
    (void)state;
    char x[1000];
    memset(x, 'x', sizeof x);
    struct unsubscribe_wish w = {.tenant = {x, 64}, .list = {x, FEEDBACK_LIST_MAX}, .campaign = {x, 100}};
    for (w.address = pr_slice(x, 1); w.address.len < 520; w.address.len++) {
        struct pr_buf link = {0}, f = {0};
        bool made = pr_unsubscribe_link(&keys, &w, pr_slice(x, UNSUBSCRIBE_URL_MAX), &link);
        if (made)
            pr_unsubscribe_fields(pr_buf_slice(&link), &f);
        assert_true(made ? pr_slice_find(pr_buf_slice(&f), '\r') <= 998 : link.len == 0 && w.address.len > 320);
        pr_buf_fini(&link);
        pr_buf_fini(&f);
    }
}

static void test_facts(void **state)
{
    static const struct {
        const char *header, *id, *list;
        bool taken;
    } rows[] = {
        {"message-id:\r\n <a@b> (c)\r\nList-ID: \"<News>\"\r\n\t<news.example>\r\nMessage-ID: <second@b>\r\n\r\n", "a@b", "news.example", false},
        {"Message-ID: bare@b\r\nList-Id: two words\r\n", "bare@b", "", false},
        {"Subject: x\r\n\r\nMessage-ID: <body@b>\r\nList-Unsubscribe: <x>\r\n", "", "", false},
        {"Message-ID: <\xff@b>\r\nList-Id: <>\r\nno colon\r\nlist-unsubscribe : <x>\r\n", "", "", true},
        {"DKIM-Signature: h=from:list-unsubscribe;\r\n", "", "", true},
        {"DKIM-Signature: h=from;\r\n", "", "", false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct feedback_facts f;
        pr_feedback_facts(pr_slice_str(rows[i].header), &f);
        if (!pr_slice_eq_str(f.message_id, rows[i].id) || !pr_slice_eq_str(f.list, rows[i].list) || f.unsubscribe_taken != rows[i].taken)
            fail_msg("row %zu", i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_link_that_was_sent_keeps_working), cmocka_unit_test(test_only_the_whole_token_counts),
                                       cmocka_unit_test(test_the_longest_fits_a_line), cmocka_unit_test(test_facts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
