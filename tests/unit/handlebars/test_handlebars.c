/* The vendors' helpers, errors and bounds. tests/e2e/receiving/test_templates.py compares the rest with handlebars.js.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/handlebars/handlebars.h"

/* expected: the result, or ! and a part of the error. */
static void expect(const char *source, const char *expected)
{
    json_t *own =
        json_pack("{s:s, s:n, s:f, s:s, s:s, s:[i,i,i], s:{s:s}, s:s}", "name", "<Ann>", "shop", "price", 19.99, "ten",
                  "10", "empty", "", "list", 1, 2, 3, "user", "a.b c", "x", "at", "2027-01-04T23:05:09.000Z");
    json_t *common = json_pack("{s:s, s:s}", "name", "reader", "shop", "S");
    const struct hb_input in = {.values = {own, common}, .html = true, .max_bytes = 1000};
    struct pr_arena arena = {0};
    struct pr_buf out = {0};
    struct hb_template t;
    struct hb_error error;
    if (pr_handlebars_parse(pr_slice_str(source), &arena, &t, &error) == 0 &&
        pr_handlebars_render(&t, &in, &out, &error) == 0)
        assert_string_equal(pr_buf_cstr(&out), expected);
    else if (expected[0] != '!' || strstr(error.text, expected + 1) == NULL)
        fail_msg("%.200s: %s", source, error.text);
    pr_buf_fini(&out);
    pr_arena_fini(&arena);
    json_decref(own);
    json_decref(common);
}

static void test_values_and_helpers(void **state)
{
    (void)state;
    expect("", "");
    expect("{{name}} {{{name}}} {{shop}} {{price}} {{list}} {{user.[a.b c]}}", "&lt;Ann&gt; <Ann> S 19.99 1,2,3 x");
    expect("{{#each list}}\n  {{@index}}{{this}}{{../shop}}\n  {{/each}}\n", "  01S\n  12S\n  23S\n");
    expect("{{#if absent}}a{{else if empty}}b{{else}}c{{/if}}", "c");
    expect("{{#equals ten 10}}a{{/equals}}{{#equal ten '1'}}b{{/equal}}{{#notEquals absent 0}}c{{/notEquals}}", "ac");
    expect("{{#greaterThan ten 9.5}}a{{/greaterThan}}{{#lessThan (length list) 3}}b{{else}}c{{/lessThan}}", "ac");
    expect("{{#lessThan absent 1}}a{{else greaterThan name -1}}b{{/lessThan}}", "");
    expect("{{#and name ten empty}}a{{/and}}{{#and name ten}}b{{/and}}{{#or empty absent ten}}c{{/or}}", "bc");
    expect("{{insert empty \"default=you\"}} {{insert absent 'all'}} {{insert name 'x'}}", "you all &lt;Ann&gt;");
    expect("{{formatDate at 'dddd, MMMM D, YYYY h:mm:ss A Z'}}", "Monday, January 4, 2027 11:05:09 PM +00:00");
    expect("{{formatDate at 'ddd DD.MM.YY HH hh ZZ' '+0130'}}", "Tue 05.01.27 00 12 +0130");
    expect("{{formatDate '2027-03-01' 'MMM D' '-08:00'}} {{formatDate '2027-03-01 09:30' 'H:m'}}", "Feb 28 9:30");
    expect("{{formatDate 1800000000 'YYYY-MM-DD'}} {{formatDate 1800000000000 'M/D'}}", "2027-01-15 1/15");
}

static void test_errors_name_their_place(void **state)
{
    (void)state;
    expect("a\r\n\xc3\xa4 {{nmae}}", "!line 2, column 5: nmae has no value");
    expect("{{#each list}}{{name}}{{/each}}", "!column 17: name has no value");
    expect("{{user}}", "!user is an object");
    expect("{{formatDate name 'D'}}", "!formatDate takes a time");
    expect("\n {{#if a}}", "!line 2, column 2: this block lacks its {{/if}}");
    expect("{{#if a}}{{/each}}", "!column 10: expected {{/if}}");
    expect("{{#if a}}{{else}}{{else}}{{/if}}", "!column 18: expected {{/if}}");
    expect("{{else}}", "!no block is open");
    expect("{{#if}}{{/if}}", "!too few");
    expect("{{if a}}", "!{{#if ...}}");
    expect("{{first name}}", "!{{[first name]}}");
    expect("{{#list}}{{/list}}", "!no helper");
    expect("{{> footer}}", "!not supported");
    expect("{{{name}}", "!expected }}}");
    expect("{{name}}}", "!closes with three");
    expect("{{insert a 'b}}", "!column 12: this ' is not closed");
    expect("{{!-- a }}", "!comment is not closed");
}

static void expect_nested(size_t n, const char *open, const char *middle, const char *close, const char *expected)
{
    struct pr_buf source = {0};
    for (size_t i = 0; i <= 2 * n; i++)
        pr_buf_str(&source, i < n ? open : i == n ? middle : close);
    expect(pr_buf_cstr(&source), expected);
    pr_buf_fini(&source);
}

static void test_bounds(void **state)
{
    (void)state;
    expect_nested(HB_DEPTH_MAX, "{{#if name}}", "x", "{{/if}}", "x");
    expect_nested(HB_DEPTH_MAX + 1, "{{#if name}}", "x", "{{/if}}", "!nested more than");
    expect_nested(HB_NODES_MAX, "{{empty}}", "", "", "!too many tags");
    expect_nested(HB_DEPTH_MAX, "{{#each @root.list}}", "", "{{/each}}", "!too many steps");
    expect_nested(7, "{{#each @root.list}}", "x", "{{/each}}", "!too large");
    expect_nested(7, "{{#each @root.list}}", "{{this}}", "{{/each}}", "!too large");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_values_and_helpers),
                                       cmocka_unit_test(test_errors_name_their_place), cmocka_unit_test(test_bounds)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
