/* The reader, with jansson's own parser as the oracle. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/buf.h"
#include "common/base/rng.h"
#include "tests/support/json_oracle.h"

static void pick(struct pr_rng *rng, const char *choices, struct pr_buf *out)
{
    struct pr_slice all[64], rest = pr_slice_str(choices);
    size_t n = 0;
    while (rest.ptr != NULL)
        all[n++] = pr_slice_cut(rest, '|', &rest);
    pr_buf_add(out, all[pr_rng_below(rng, n)]);
}

static void make_string(struct pr_rng *rng, struct pr_buf *out)
{
    static const char good[] = "a|b|a long run of plain letters|\\n|\\\"|\\\\|\\/|\\b|\\u00e9|\\u001F|\\uD7FF|\\ue000|"
                               "\\ud83d\\ude00|\\uDBFF\\uDFFF|ud800|\xc3\xa9|\xe2\x82\xac|\xf0\x9f\x98\x80|\x7f";
    static const char odd[] = "\\u0000|\\ud83d|\\uDC00|\\udbff|\\u12|\\x|\\|\n|\x01|\xc0\x80|\xed\xa0\x80|\xc3|\xff|"
                              "\xf4\x90\x80\x80|\xe0\x80\x80";
    pr_buf_char(out, '"');
    for (uint64_t n = pr_rng_below(rng, 4); n > 0; n--)
        pick(rng, pr_rng_below(rng, 16) == 0 ? odd : good, out);
    pr_buf_char(out, '"');
}

static void make_value(struct pr_rng *rng, unsigned depth, struct pr_buf *out)
{
    static const char words[] =
        "true|false|null|0|-0|-0.0|7|-12|19.99|1e3|1E-2|1e+308|1e-999|9223372036854775807|-9223372036854775808";
    static const char odd[] = "9223372036854775808|-9223372036854775809|99999999999999999999999|1e999|-1e999|01|1.|.5|"
                              "-|+1|1e|tru|nulls|NaN|'a'|/**/1|\v1|1\f|\xef\xbb\xbf[]|";
    uint64_t kind = pr_rng_below(rng, depth == 0 ? 2 : 4);
    pick(rng, "||| |\t|\r\n", out);
    if (kind == 0) {
        pick(rng, pr_rng_below(rng, 8) == 0 ? odd : words, out);
    } else if (kind == 1) {
        make_string(rng, out);
    } else {
        pr_buf_char(out, kind == 2 ? '[' : '{');
        for (uint64_t n = pr_rng_below(rng, 4); n > 0; n--) {
            if (kind == 3) {
                make_string(rng, out);
                pr_buf_char(out, ':');
            }
            make_value(rng, depth - 1, out);
            pr_buf_str(out, n > 1 ? "," : "");
        }
        pr_buf_char(out, kind == 2 ? ']' : '}');
    }
}

static void damage(struct pr_rng *rng, struct pr_buf *text)
{
    static const char octets[] = "\"\\,:[]{} 1e";
    uint64_t how = text->len == 0 ? 0 : pr_rng_below(rng, 8);
    if (how == 0)
        pick(rng, " |\n|\v|,|]| 1| \"open| tru| {}|\xff", text);
    else if (how == 1)
        text->len = pr_rng_below(rng, text->len);
    else if (how == 2)
        text->ptr[pr_rng_below(rng, text->len)] = octets[pr_rng_below(rng, sizeof octets)];
}

static void random_texts_read_as_with_jansson(void **state)
{
    enum { ROUNDS = 100000 };
    static const size_t flags[] = {JSON_REJECT_DUPLICATES, JSON_DISABLE_EOF_CHECK, JSON_DECODE_ANY, JSON_ALLOW_NUL,
                                   JSON_DECODE_INT_AS_REAL};
    struct pr_buf text = {0};
    unsigned accepted = 0;
    (void)state;
    for (unsigned seed = 0; seed < ROUNDS; seed++) {
        struct pr_rng rng;
        size_t chosen = 0;
        pr_rng_init(&rng, seed);
        pr_buf_clear(&text);
        make_value(&rng, 3, &text);
        damage(&rng, &text);
        for (size_t i = 0; i < PR_ARRAY_LEN(flags); i++)
            chosen |= pr_rng_below(&rng, 2) * flags[i];
        if ((chosen & JSON_DECODE_ANY) != 0) /* nobody reads a number that something follows */
            chosen &= ~(size_t)JSON_DISABLE_EOF_CHECK;
        if (!reads_like_jansson(pr_buf_slice(&text), chosen))
            fail_msg("seed %u, flags %zu: %s", seed, chosen, pr_buf_cstr(&text));
        json_t *value = pr_tree_read(pr_buf_slice(&text), chosen, NULL);
        accepted += value != NULL;
        json_decref(value);
    }
    assert_in_range(accepted, ROUNDS / 4, ROUNDS * 3 / 4);
    pr_buf_fini(&text);
}

static void depth_is_limited(void **state)
{
    static const size_t depths[] = {2047, 2048, 2049, 100000};
    (void)state;
    for (size_t i = 0; i < 2 * PR_ARRAY_LEN(depths); i++) {
        struct pr_buf text = {0};
        for (size_t k = 0; k < depths[i / 2]; k++)
            pr_buf_char(&text, '[');
        pr_buf_str(&text, i % 2 == 0 ? "" : "1");
        for (size_t k = 0; k < depths[i / 2]; k++)
            pr_buf_char(&text, ']');
        assert_true(reads_like_jansson(pr_buf_slice(&text), 0));
        pr_buf_fini(&text);
    }
}

static size_t allocations;

static void *counting_malloc(size_t n)
{
    allocations++;
    return pr_malloc(n);
}

static void values_are_limited(void **state)
{
    const struct pr_slice five = PR_SLICE_LIT("{\"a\":[1,[],\",,[{\"]}");
    json_error_t error;
    (void)state;
    json_t *value = pr_tree_read_limited(five, 0, 5, &error);
    assert_non_null(value);
    json_decref(value);
    assert_null(pr_tree_read_limited(five, 0, 4, &error));
    assert_true(pr_tree_too_many(&error));
}

/* Also when jansson is asked about an error that it would not stop at. */
static void values_beyond_the_limit_take_no_memory(void **state)
{
    const struct pr_slice starts[] = {PR_SLICE_LIT("[1"), PR_SLICE_LIT("[1\0"), PR_SLICE_LIT("[\"\\ud800\"")};
    (void)state;
    json_set_alloc_funcs(counting_malloc, pr_free);
    for (size_t i = 0; i < PR_ARRAY_LEN(starts); i++) {
        struct pr_buf text = {0};
        json_error_t error;
        pr_buf_add(&text, starts[i]);
        for (size_t k = 0; k < 10000; k++)
            pr_buf_str(&text, ",[]");
        pr_buf_char(&text, ']');
        allocations = 0;
        assert_null(pr_tree_read_limited(pr_buf_slice(&text), 0, 10, &error));
        assert_in_range(allocations, 1, 50);
        pr_buf_fini(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_texts_read_as_with_jansson),
                                       cmocka_unit_test(depth_is_limited), cmocka_unit_test(values_are_limited),
                                       cmocka_unit_test(values_beyond_the_limit_take_no_memory)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
