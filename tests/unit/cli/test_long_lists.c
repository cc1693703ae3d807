/* The forms in which long lists are printed without being kept in memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "deploy/cli/base/csv_output.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/output.h"

static void expect_csv(const char *json, int code, const char *csv)
{
    char *text = NULL;
    size_t len = 0;
    FILE *in = fmemopen((void *)(uintptr_t)json, strlen(json), "r"), *out = open_memstream(&text, &len);
    assert_int_equal(cli_csv_convert(in, true, out), code);
    assert_int_equal(fclose(in) + fclose(out), 0);
    assert_string_equal(text, csv);
    pr_free(text);
}

static void test_csv(void **state)
{
    static const char *const rows[][2] = {
        {"[]\n", ""},
        {"{}\n{\"a\":1}\n{}\n", "a\r\n1\r\n\r\n"},
        {"{\"a\":1}\n{\"b\":true,\"a\":null}\n{\"c\":\"x,\\n\"}\n", "a,b,c\r\n1,,\r\n,true,\r\n,,\"x, \"\r\n"},
        {"[{\"a\":1},{\"a\":2}]\n[{\"a\":3}]{\"a\":4}", "a\r\n1\r\n2\r\n3\r\n4\r\n"},
        {"{\"to\":[{\"a\":\"x\",\"b\":{\"c\":1}},{\"a\":\"y\",\"b\":{}}],\"n\":[[1],2],\"e\":[]}",
         "to.a,to.b.c,n\r\n\"x, y\",1,\"1, 2\"\r\n"},
        {"{\"a\":0.10000000000000001,\"b\":2.0,\"c\":-3,\"d\":\"=1\"}", "a,b,c,d\r\n0.1,2.0,\"'-3\",\"'=1\"\r\n"},
        {"{\"at_ms\":1700000000123,\"for_ms\":60000,\"n\":1700000000123}",
         "at_ms,at_utc,for_ms,n\r\n1700000000123,2023-11-14 22:13:20,60000,1700000000123\r\n"},
        {"{\"metadata\":{\"a_ms\":1700000000123,\"metadata\":[{}]},\"b\":{\"metadata\":{\"c\":1}}}",
         "metadata,b.metadata.c\r\n\"{\"\"a_ms\"\":1700000000123,\"\"metadata\"\":[{}]}\",1\r\n"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        expect_csv(rows[i][0], CLI_OK, rows[i][1]);
    expect_csv("{\"a\":1}\nno messages\n", CLI_FAILED, "");
}

/* The input is read in pieces. Rows of an odd length put their ends at each place of a row. */
static void test_csv_of_a_long_list(void **state)
{
    static const char row[] = "{\"metadata\":{\"k\":[1]},\"a\":\"\\u00e9\"} \n";
    struct pr_buf json = {0}, csv = {0};
    (void)state;
    assert_int_equal(strlen(row) % 2, 1);
    pr_buf_str(&csv, "metadata,a\r\n");
    for (unsigned i = 0; i < 40000; i++) {
        pr_buf_str(&json, row);
        pr_buf_str(&csv, "\"{\"\"k\"\":[1]}\",\"\303\251\"\r\n");
    }
    expect_csv(pr_buf_cstr(&json), CLI_OK, pr_buf_cstr(&csv));
    pr_buf_fini(&json);
    pr_buf_fini(&csv);
}

static void test_json_in_parts_is_like_the_whole(void **state)
{
    json_t *row = json_pack("{s:s, s:[{s:i}], s:[]}", "id", "a\nb", "to", "n", 1, "none");
    json_t *rest = json_pack("{s:[i], s:i}", "missing", 1, "total", 2), *list = json_array();
    json_t *whole = json_pack("{s:o}", "rows", list);
    (void)state;
    assert_int_equal(json_object_update(whole, rest), 0);
    for (uint64_t n = 0; n < 3; n++) {
        struct pr_buf in_parts = {0}, at_once = {0};
        for (uint64_t i = 0; i < n; i++)
            cli_dump_list_row("rows", i, row, &in_parts);
        cli_dump_list_end("rows", n, rest, &in_parts);
        cli_api_dump(whole, false, &at_once);
        assert_string_equal(pr_buf_cstr(&in_parts), pr_buf_cstr(&at_once));
        assert_int_equal(json_array_append(list, row), 0);
        pr_buf_fini(&in_parts);
        pr_buf_fini(&at_once);
    }
    json_decref(row);
    json_decref(rest);
    json_decref(whole);
}

static void test_times_are_like_those_of_libc(void **state)
{
    struct pr_rng rng;
    (void)state;
    pr_rng_init(&rng, 101);
    for (unsigned i = 0; i < 1000; i++) {
        time_t s = (time_t)pr_rng_below(&rng, UINT32_MAX);
        struct tm tm;
        char text[32];
        assert_true(strftime(text, sizeof text, "%F %T", gmtime_r(&s, &tm)) > 0);
        assert_string_equal(cli_time((uint64_t)s * 1000).text, text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_csv), cmocka_unit_test(test_csv_of_a_long_list),
                                       cmocka_unit_test(test_json_in_parts_is_like_the_whole),
                                       cmocka_unit_test(test_times_are_like_those_of_libc)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
