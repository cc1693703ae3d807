/* The vendors' helpers, errors and bounds. tests/e2e/receiving/test_templates.py compares the rest with handlebars.js.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/handlebars/handlebars.h"

static const char cells[] = "{\"name\": \"reader\", \"shop\": \"S\", \"id\": 9007199254740993, \"off\": false,"
                            "\"rows\": [{\"n\": 1, \"shop\": null}, {\"n\": 2}],"
                            "\"paid\": {\"@text\": \"Nein\", \"@value\": false},"
                            "\"points\": {\"@text\": \"12,500\", \"@value\": 12500},"
                            "\"due\": {\"@text\": \"31.12.2027\", \"@value\": \"2027-12-31\"}}";

/* expected: the result, or ! and a part of the error. */
static void expect_as(bool mailgun, const char *source, const char *expected)
{
    json_t *own =
        json_pack("{s:s, s:n, s:f, s:s, s:s, s:[i,i,i], s:{s:s}, s:s}", "name", "<Ann>", "shop", "price", 19.99, "ten",
                  "10", "empty", "", "list", 1, 2, 3, "user", "a.b c", "x", "at", "2027-01-04T23:05:09.000Z");
    json_t *common = json_loads(cells, 0, NULL);
    const struct hb_input in = {.values = {own, common}, .html = true, .as_mailgun = mailgun, .max_bytes = 1000};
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

static void expect(const char *source, const char *expected) { expect_as(false, source, expected); }

static void test_values_and_helpers(void **state)
{
    (void)state;
    expect("", "");
    expect("{{#if\u00a0empty}}{{else\u00a0if shop}}\u00a0{{\u00a0shop\u00a0}}{{/if}}", "\u00a0S");
    expect("{{name}} {{{name}}} {{shop}} {{price}} {{list}} {{user.[a.b c]}}", "&lt;Ann&gt; <Ann> S 19.99 1,2,3 x");
    expect("{{#each list}}\n  {{@index}}{{this}}{{../shop}}\n  {{/each}}\n", "  01S\n  12S\n  23S\n");
    expect("{{#if absent}}a{{else if empty}}b{{else}}c{{/if}}", "c");
    expect("{{#equals ten 10}}a{{/equals}}{{#equal ten '1'}}b{{/equal}}{{#notEquals absent 0}}c{{/notEquals}}", "ac");
    expect("{{#greaterThan ten 9.5}}a{{/greaterThan}}{{#lessThan (length list) 3}}b{{else}}c{{/lessThan}}", "ac");
    expect("{{#lessThan absent 1}}a{{else greaterThan absent -1}}b{{/lessThan}}", "");
    expect("{{#and name ten empty}}a{{/and}}{{#and name ten}}b{{/and}}{{#or empty absent ten}}c{{/or}}", "bc");
    expect("{{insert empty \"default=you\"}} {{insert absent 'all'}} {{insert name 'x'}}", "you all &lt;Ann&gt;");
    expect("{{formatDate at 'dddd, MMMM D, YYYY h:mm:ss A Z'}}", "Monday, January 4, 2027 11:05:09 PM +00:00");
    expect("{{formatDate at 'ddd DD.MM.YY HH hh ZZ' '+0130'}}", "Tue 05.01.27 00 12 +0130");
    expect("{{formatDate '2027-03-01' 'MMM D' '-08:00'}} {{formatDate '2027-03-01 09:30' 'H:m'}}", "Feb 28 9:30");
    expect("{{formatDate 1800000000 'YYYY-MM-DD'}} {{formatDate 1800000000000 'M/D'}}", "2027-01-15 1/15");
}

static void test_a_cell_has_a_text_and_a_value(void **state)
{
    (void)state;
    expect("{{paid}} {{points}} {{due}} {{formatDate due 'MMM D'}} {{length paid}}", "Nein 12,500 31.12.2027 Dec 31 4");
    expect("{{#if paid}}a{{else with paid}}b{{else greaterThan points 1000}}c{{/if}}", "c");
    expect("{{#equals paid 'Nein'}}a{{/equals}}{{#equals paid false}}b{{/equals}}{{#equals off 'FALSE'}}c{{/equals}}",
           "abc");
    expect(
        "{{#equals points '12,500'}}a{{/equals}}{{#equals points 12500}}b{{/equals}}{{#equals '0.00' 0}}c{{/equals}}",
        "abc");
}

static void test_numbers(void **state)
{
    (void)state;
    expect("{{id}} {{insert absent 12345678901234567890}}", "9007199254740993 12345678901234567890");
    expect("{{#equals id 9007199254740993}}a{{/equals}}{{#equals id 9007199254740992}}b{{/equals}}", "a");
    expect("{{#greaterThan id 9007199254740992}}a{{/greaterThan}}", "a");
    expect("{{#lessThan '-100000000000000000000' -99999999999999999999}}a{{/lessThan}}", "a");
    expect("{{#equals '007' '7'}}a{{/equals}}", "");
    expect("{{#greaterThan '12,500' 1000}}{{/greaterThan}}", "!is not a number");
    expect("{{#lessThan 3 list}}{{/lessThan}}", "!column 15: list is not a number");
    expect("{{#lessThan empty 3}}{{/lessThan}}", "!empty is empty");
}

static void test_dates(void **state)
{
    (void)state;
    expect("{{formatDate '1969-07-20T21:17:40+0100' 'dddd YYYY-MM-DD HH:mm:ss'}}", "Sunday 1969-07-20 20:17:40");
    expect("{{formatDate '1970-01-01' 'D.M.YY H' '-01'}} {{formatDate '1600-02-29' 'ddd YYYY'}}",
           "31.12.69 23 Tue 1600");
    expect("{{formatDate '2027-01-04 09:00 -05:00' 'H'}} {{formatDate -315619200 'YYYY-MM-DD'}}", "14 1960-01-01");
    expect("{{formatDate '1900-02-29' 'D'}}", "!takes a time");
    expect("{{formatDate '2027-01-04T09:00 CET' 'D'}}", "!takes a time");
    expect("{{formatDate 46447 'D'}}", "!takes a time");
    expect("{{formatDate '20270104' 'D'}}", "!takes a time");
    expect("{{formatDate at 'dd.MM.yyyy'}}", "!takes a format");
    expect("{{formatDate at 'D' 'Europe/Oslo'}}", "!takes an offset");
}

static void test_scopes(void **state)
{
    (void)state;
    expect("{{#each rows as |row i|}}{{#each ../list as |n|}}{{i}}{{row.n}}{{n}} {{/each}}{{/each}}",
           "011 012 013 121 122 123 ");
    expect("{{#with ten as |shop|}}{{shop}}{{../shop}}{{/with}}{{#each absent as |shop|}}{{else}}{{shop}}{{/each}}",
           "10SS");
    expect("{{#each absent as |shop|}}{{else with shop as |s|}}{{s}}{{/each}}", "S");
    expect("{{#if a as |b|}}{{/if}}", "!write {{#each items as");
    expect_as(true, "{{#each rows}}{{n}}{{ten}}{{insert shop '-'}} {{/each}}{{list}}", "110- 210S 123");
}

static void add_name(void *data, const struct hb_name *n)
{
    pr_buf_printf(data, "%s%.*s:%d%.*s ", n->is_nested ? "." : "", PR_SLICE_ARG(n->name), n->use,
                  PR_SLICE_ARG(n->other));
}

static void test_names(void **state)
{
    const char source[] =
        "{{a}}{{#and b c}}{{insert d e}}{{else equals f 'x'}}{{formatDate g h}}{{/and}}{{! {{no}}"
        "{{#lessThan (insert i 0) (length j)}}{{../k}}{{l.m}}{{/lessThan}}"
        "{{#each n as |o|}}{{this}}{{@index}}{{o}}{{o.p}}{{q}}{{../r}}{{@root.s}}{{else}}{{t}}{{/each}}";
    struct pr_arena arena = {0};
    struct pr_buf out = {0};
    struct hb_template t;
    struct hb_error error;
    (void)state;
    assert_int_equal(pr_handlebars_parse(pr_slice_str(source), &arena, &t, &error), 0);
    pr_handlebars_names(&t, add_name, &out);
    assert_string_equal(pr_buf_cstr(&out),
                        "a:1 b:2 c:2 d:1 e:1 f:4x g:16 h:1 i:8 j:1 ../k:1 l:32 n:32 .p:1 .q:1 r:1 s:1 t:1 ");
    pr_buf_fini(&out);
    pr_arena_fini(&arena);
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
    expect("{{#equals a “yes”}}{{/equals}}", "!column 13: “ is a typographic quote");
    expect("{{insert a &quot;b&quot;}}", "!HTML inside this tag");
    expect("{{first<span>_name</span>}}", "!HTML inside this tag");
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
                                       cmocka_unit_test(test_a_cell_has_a_text_and_a_value),
                                       cmocka_unit_test(test_numbers),
                                       cmocka_unit_test(test_dates),
                                       cmocka_unit_test(test_scopes),
                                       cmocka_unit_test(test_names),
                                       cmocka_unit_test(test_errors_name_their_place),
                                       cmocka_unit_test(test_bounds)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
