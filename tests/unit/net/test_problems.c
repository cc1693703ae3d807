#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/net/failures.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"

struct heard {
    struct pr_log log;
    struct pr_buf lines, text;
};

static void emit(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    (void)level;
    (void)fields;
    pr_buf_printf(&((struct heard *)log)->lines, "%s;", event);
}

static int set_up(void **state)
{
    struct heard *h = *state = test_calloc(1, sizeof *h);
    h->log = (struct pr_log){.level = PR_LOG_INFO, .emit = emit, .problems = pr_problems_new()};
    return 0;
}

static int tear_down(void **state)
{
    struct heard *h = *state;
    pr_problems_free(h->log.problems);
    pr_buf_fini(&h->lines);
    pr_buf_fini(&h->text);
    test_free(h);
    return 0;
}

static const char *listed(struct heard *h)
{
    pr_buf_clear(&h->text);
    pr_problems_json(&h->log, &h->text);
    return pr_buf_cstr(&h->text);
}

static void beginning_and_end_are_logged_once(void **state)
{
    struct heard *h = *state;
    for (int i = 1; i <= 3; i++)
        pr_problem(&h->log, PR_PROBLEM_LINK_DOWN, PR_SLICE_LIT("a"), 0, "try \"%d\"", i);
    assert_non_null(strstr(listed(h), "\"subject\":\"a\",\"text\":\"try \\\"3\\\"\"}]"));
    pr_problem_end(&h->log, PR_PROBLEM_LINK_DOWN, PR_SLICE_LIT("b"));
    pr_problem_end(&h->log, PR_PROBLEM_FILES_LOW, PR_SLICE_LIT("a"));
    assert_string_equal(pr_buf_cstr(&h->lines), "problem;");
    pr_problem_end(&h->log, PR_PROBLEM_LINK_DOWN, PR_SLICE_LIT("a"));
    assert_string_equal(pr_buf_cstr(&h->lines), "problem;problem_ended;");
    assert_string_equal(listed(h), "");
}

static void a_problem_runs_out(void **state)
{
    struct heard *h = *state;
    pr_problem(&h->log, PR_PROBLEM_FILES_LOW, PR_SLICE_LIT(""), 1, "short");
    for (uint64_t then = pr_clock_now().mono.ms; pr_clock_now().mono.ms == then;)
        ;
    assert_string_equal(listed(h), "");
    assert_string_equal(pr_buf_cstr(&h->lines), "problem;problem_ended;");
}

static void one_kind_leaves_room_for_the_others(void **state)
{
    struct heard *h = *state;
    char name[16];
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(name, sizeof name, "%d", i);
        pr_problem(&h->log, PR_PROBLEM_LINK_DOWN, pr_slice_str(name), 0, "%2000d", i);
    }
    pr_problem(&h->log, PR_PROBLEM_MAIL_STUCK, PR_SLICE_LIT("x"), 0, "stuck");
    assert_non_null(strstr(listed(h), "mail_stuck"));
    pr_buf_clear(&h->text);
    pr_problems_metrics(&h->log, PR_METRICS_TEXT, &h->text);
    assert_non_null(strstr(pr_buf_cstr(&h->text), "{kind=\"link_down\"} 16\n"));
    assert_non_null(strstr(pr_buf_cstr(&h->text), "{kind=\"files_low\"} 0\n"));
}

static void a_reload_ends_the_failure_of_a_removed_server(void **state)
{
    struct heard *h = *state;
    const struct pr_failure file = {PR_PROBLEM_LOAD_FAILED, PR_SLICE_LIT("/etc/users"), .scope = "users"};
    pr_server_failed(&h->log, "milter", "removed", PR_SLICE_LIT("refused"));
    pr_failure(&h->log, file, "missing");
    pr_failures_mark(&h->log, NULL);
    pr_server_failed(&h->log, "milter", "removed", PR_SLICE_LIT("refused"));
    pr_server_failed(&h->log, "milter", "added", PR_SLICE_LIT("refused"));
    pr_failure(&h->log, file, "missing");
    pr_failures_sweep(&h->log, NULL);
    assert_null(strstr(listed(h), "milter removed"));
    assert_non_null(strstr(listed(h), "milter added"));
    assert_non_null(strstr(listed(h), "/etc/users"));
}

static void refuses(struct heard *h, uint64_t id, unsigned messages)
{
    const struct pr_cause c = {PR_PROBLEM_MAIL_REFUSED, PR_SLICE_LIT("others"), id, .severity = PR_BY_SHARE};
    pr_cause(&h->log, c, "firm %u", (unsigned)id);
    while (messages-- > 0)
        pr_causes_count_mail(&h->log, id);
}

static bool is_warning(struct heard *h) { return strstr(listed(h), "\"warning\":true") != NULL; }

static void a_shared_problem_ends_with_its_last_cause(void **state)
{
    struct heard *h = *state;
    refuses(h, 1, 1);
    refuses(h, 2, 2);
    assert_non_null(strstr(listed(h), "firm 2 (and 1 more like it)"));
    pr_cause_end(&h->log, PR_PROBLEM_MAIL_REFUSED, PR_SLICE_LIT("others"), 2);
    assert_non_null(strstr(listed(h), "\"firm 1\""));
    assert_string_equal(pr_buf_cstr(&h->lines), "problem;");
    pr_cause_end(&h->log, PR_PROBLEM_MAIL_REFUSED, PR_SLICE_LIT("others"), 1);
    assert_string_equal(pr_buf_cstr(&h->lines), "problem;problem_ended;");
}

static void severity_follows_the_share_of_all_causes(void **state)
{
    struct heard *h = *state;
    refuses(h, 1, 5);
    assert_false(is_warning(h));
    for (int i = 0; i < 95; i++)
        pr_causes_count_mail(&h->log, i % 2 == 0 ? 0 : 99);
    assert_true(is_warning(h));
    refuses(h, 2, 6);
    assert_false(is_warning(h));
    pr_cause_end(&h->log, PR_PROBLEM_MAIL_REFUSED, PR_SLICE_LIT("others"), 1);
    assert_true(is_warning(h));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(beginning_and_end_are_logged_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_problem_runs_out, set_up, tear_down),
        cmocka_unit_test_setup_teardown(one_kind_leaves_room_for_the_others, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_reload_ends_the_failure_of_a_removed_server, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_shared_problem_ends_with_its_last_cause, set_up, tear_down),
        cmocka_unit_test_setup_teardown(severity_follows_the_share_of_all_causes, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
