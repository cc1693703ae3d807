/* Which reports count at which address, and what they give. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/delivery/feedback/match.h"

static const struct verp_rules rules = {{{{"key", 3}}, 1}, {"b", 1}, 30 * 86400000ULL};
static const struct verp_name ours = {3, 77, 2, 1};
static const pr_wall now = {20000 * 86400000ULL};

static void test_addresses(void **state)
{
    (void)state;
    struct pr_report r = {.kind = PR_REPORT_FAILURE};
    struct verp_name name = {0};
    struct pr_buf signed_address = {0};
    assert_int_equal(pr_report_match(&r, &rules, false, true, now, &name), PR_MATCH_FOUND);
    assert_int_equal(pr_report_match(&r, &rules, false, false, now, &name), PR_MATCH_NONE);
    assert_int_equal(pr_report_match(&r, &rules, true, false, now, &name), PR_MATCH_NO_REPORT);
    r.kind = PR_REPORT_OTHER;
    assert_int_equal(pr_report_match(&r, &rules, false, true, now, &name), PR_MATCH_NO_REPORT);
    r.kind = PR_REPORT_COMPLAINT;
    r.mail_from = PR_SLICE_LIT("news@example.com");
    assert_int_equal(pr_report_match(&r, &rules, true, false, now, &name), PR_MATCH_NONE);
    assert_true(pr_verp_address(&rules, &ours, now, PR_SLICE_LIT("example.com"), &signed_address));
    r.mail_from = pr_buf_slice(&signed_address);
    assert_int_equal(pr_report_match(&r, &rules, true, false, now, &name), PR_MATCH_FOUND);
    assert_int_equal(name.msg_id, ours.msg_id);
    pr_buf_fini(&signed_address);
}

static void test_events(void **state)
{
    (void)state;
    struct pr_report_rcpt rcpts[] = {{.action = PR_REPORT_DELAYED, .code = 451},
                                     {.action = PR_REPORT_FAILED, .code = 550},
                                     {.action = PR_REPORT_FAILED, .code = 552}};
    struct pr_report r = {.kind = PR_REPORT_FAILURE, .rcpts = rcpts, .n_rcpts = 3};
    struct pr_buf room = {0};
    struct mail_heard e;
    assert_true(pr_report_event(&r, &rules, &ours, &room, &e));
    assert_int_equal(e.kind, MAIL_EVENT_BOUNCED_LATER);
    assert_int_equal(e.code, 550);
    assert_int_equal(e.msg_id, ours.msg_id);
    r.kind = PR_REPORT_AUTO_REPLY;
    assert_true(pr_report_event(&r, &rules, &ours, &room, &e));
    assert_int_equal(e.kind, MAIL_EVENT_REPLIED);
    r.kind = PR_REPORT_DELAY;
    assert_false(pr_report_event(&r, &rules, &ours, &room, &e));
    pr_buf_fini(&room);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_addresses), cmocka_unit_test(test_events)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
