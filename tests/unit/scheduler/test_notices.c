#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "scheduler/node/notices.h"

#define KEY(node) "{\"kind\":\"load_failed\",\"subject\":\"key\",\"role\":\"ingress\",\"node\":\"" node "\"}"

static const char *problems_of(char step)
{
    switch (step) {
    case 'a':
        return "[" KEY("a/1") "]";
    case 'b':
        return "[" KEY("a/2") "," KEY("b/1") "]";
    case 'w':
        return "[{\"kind\":\"load_failed\",\"subject\":\"key\",\"warning\":true}]";
    case 'd':
        return "[{\"kind\":\"node_down\",\"subject\":\"a\"}]";
    default:
        return "[]";
    }
}

/* Each letter is one look. In `expected`, b and e are the requests about the key. */
static void replay(const char *steps, const char *expected)
{
    struct notices n = {json_object(), json_object()};
    char requests[64] = "";
    for (size_t i = 0; steps[i] != '\0'; i++) {
        json_t *problems = pr_tree_parse(pr_slice_str(problems_of(steps[i])));
        json_t *body = sched_notices_next(&n, &(struct notice_look){problems, NULL, 1, 2}, "mx");
        bool of_key = strcmp(pr_tree_text(json_object_get(body, "problem"), "subject"), "key") == 0;
        requests[i] = *(of_key ? pr_tree_text(body, "state") : ".");
        if (body != NULL)
            sched_notices_sent(&n, body);
        json_decref(body);
        json_decref(problems);
    }
    assert_string_equal(requests, expected);
    assert_int_equal(json_object_size(n.told) + json_object_size(n.times), 0);
    json_decref(n.told);
    json_decref(n.times);
}

static void short_problems_are_not_told(void **state)
{
    (void)state;
    replay("aa...aa...", "..........");
}

static void flapping_is_told_once(void **state)
{
    (void)state;
    replay("a.a..a.a..a...aaa...", ".....b.......e..b..e");
}

static void other_reporters_are_the_same_problem(void **state)
{
    (void)state;
    replay("aaabbbb...", "..b......e");
}

static void a_silent_machine_ends_nothing(void **state)
{
    (void)state;
    replay("aaaddddaaa...", "..b.........e");
}

static void a_warning_that_becomes_serious_is_told_again(void **state)
{
    (void)state;
    replay("wwwwaaawwwaaa...", "..b...b........e");
}

static void foreign_text_stays_text(void **state)
{
    (void)state;
    struct notices n = {json_object(), json_object()};
    json_t *problems = json_pack("[{s:s, s:s, s:s}]", "kind", "k", "subject", "<!channel>", "text", "``` @all & <x|y>");
    json_t *body = sched_notices_next(&n, &(struct notice_look){.problems = problems}, "mx");
    assert_string_equal(pr_tree_text(body, "text"),
                        "Problem: `k` (Postrider on mx)\n```\n&lt;!channel&gt;\n''' @all &amp; &lt;x|y&gt;\n```");
    json_decref(body);
    json_decref(problems);
    json_decref(n.told);
    json_decref(n.times);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(short_problems_are_not_told),
        cmocka_unit_test(flapping_is_told_once),
        cmocka_unit_test(other_reporters_are_the_same_problem),
        cmocka_unit_test(a_silent_machine_ends_nothing),
        cmocka_unit_test(a_warning_that_becomes_serious_is_told_again),
        cmocka_unit_test(foreign_text_stays_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
