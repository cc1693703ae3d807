/* The JSON writer: exact text for each kind of item, and random documents that jansson must read back unchanged. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/rng.h"

static void expect(struct pr_buf *b, const char *text)
{
    assert_string_equal(pr_buf_cstr(b), text);
    pr_buf_fini(b);
}

static void values(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    pr_json(&b, J_ARRAY(NULL, J_NULL(NULL), J_BOOL(NULL, 2), J_BOOL(NULL, 0), J_UINT(NULL, UINT64_MAX),
                        J_INT(NULL, INT64_MIN), J_HEX(NULL, 0xab), J_STR(NULL, NULL), J_STR_OR_NULL(NULL, NULL),
                        J_STR_OR_NULL(NULL, ""), J_RAW(NULL, PR_SLICE_LIT("1.5")), J_OBJECT(NULL), J_ARRAY(NULL)));
    expect(&b,
           "[null,true,false,18446744073709551615,-9223372036854775808,\"00000000000000ab\",\"\",null,\"\",1.5,{},[]]");
}

static void optional_members(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    unsigned evaluated = 0;
    pr_json(&b, J_OBJECT(NULL, J_IF(false, J_UINT("a", ++evaluated)), J_SLICE_IF("b", PR_SLICE_LIT("")),
                         J_IF(true, J_UINT("c", 1)), J_OR_NULL(false, J_UINT("d", 2)), J_OR_NULL(true, J_UINT("e", 3)),
                         J_SLICE_IF("f", PR_SLICE_LIT("x")), J_IF(false, J_ARRAY("g"))));
    expect(&b, "{\"c\":1,\"d\":null,\"e\":3,\"f\":\"x\"}");
    assert_int_equal(evaluated, 0);
}

static void layout(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    pr_json_spaced(&b, J_OBJECT(NULL, J_UINT("a", 1), J_KEY(PR_SLICE_LIT("b")),
                                J_ARRAY(NULL, J_BREAK, J_UINT(NULL, 1), J_BREAK, J_UINT(NULL, 2))));
    expect(&b, "{\"a\": 1, \"b\": [\n1,\n2]}");
    pr_buf_str(&b, "data: ");
    for (unsigned i = 0; i < 2; i++)
        pr_json(&b, J_OBJECT(NULL, J_UINT("n", i)), J_END_LINE);
    expect(&b, "data: {\"n\":0}\n{\"n\":1}\n");
}

static void escaping(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    pr_json(&b, J_OPEN_OBJECT(NULL), J_KEY(PR_SLICE_LIT("\"")), J_STR(NULL, "\\\n\xff\xc3\xa4"),
            J_KEY(pr_slice(NULL, 0)), J_NULL(NULL));
    pr_json_printf(&b, "plain", "%d.%d", 1, 2);
    pr_json_printf(&b, "not", "%s\xc3", "\"\x7f");
    pr_json(&b, J_CLOSE_OBJECT);
    expect(&b, "{\"\\\"\":\"\\\\\\u000a\\ufffd\xc3\xa4\",\"\":null,\"plain\":\"1.2\",\"not\":\"\\\"\\u007f\\ufffd\"}");
}

/* The writer tests eight bytes at once and leaves only what is not plain to pr_buf_json. */
static void every_byte_at_every_place(void **state)
{
    (void)state;
    struct pr_buf got = {0}, wanted = {0};
    for (size_t len = 1; len <= 18; len++)
        for (size_t i = 0; i < len * 256; i++) {
            char text[] = "abcdefghijklmnopqr";
            text[i / 256] = (char)(i % 256);
            pr_buf_clear(&wanted);
            pr_buf_json(&wanted, pr_slice(text, len));
            pr_json(&got, J_SLICE(NULL, pr_slice(text, len)));
            expect(&got, pr_buf_cstr(&wanted));
        }
    pr_buf_fini(&wanted);
}

/* Pieces that could mislead the writer about commas, with what a reader must get for each. */
static void random_text(struct pr_rng *rng, struct pr_buf *given, struct pr_buf *read)
{
    static const char *const pieces[][2] = {
        {"a", "a"},
        {"\"", "\""},
        {"\\", "\\"},
        {"[", "["},
        {"{", "{"},
        {":", ":"},
        {",", ","},
        {" ", " "},
        {"\n", "\n"},
        {"\x01", "\x01"},
        {"\xf0\x9f\x93\xa8", "\xf0\x9f\x93\xa8"},
        {"\xff", "\xef\xbf\xbd"},
        {"\xe2\x82.", "\xef\xbf\xbd\xef\xbf\xbd."},
    };
    for (uint64_t n = pr_rng_below(rng, 5); n > 0; n--) {
        const char *const *piece = pieces[pr_rng_below(rng, PR_ARRAY_LEN(pieces))];
        pr_buf_str(given, piece[0]);
        pr_buf_str(read, piece[1]);
    }
}

static json_t *random_value(struct pr_rng *rng, unsigned depth, const char *key, struct pr_buf *b);

static json_t *random_container(struct pr_rng *rng, unsigned depth, const char *key, struct pr_buf *b)
{
    bool is_object = pr_rng_below(rng, 2) == 0;
    json_t *tree = is_object ? json_object() : json_array();
    pr_json(b, is_object ? J_OPEN_OBJECT(key) : J_OPEN_ARRAY(key));
    for (uint64_t n = pr_rng_below(rng, 6); n > 0; n--) {
        struct pr_buf given = {0}, read = {0};
        random_text(rng, &given, &read);
        bool key_alone = is_object && (strspn(pr_buf_cstr(&given), "a[{:, ") < given.len || pr_rng_below(rng, 2) == 0);
        pr_json(b, J_IF(pr_rng_below(rng, 4) == 0, J_BREAK), J_IF(key_alone, J_KEY(pr_buf_slice(&given))));
        json_t *value = random_value(rng, depth + 1, is_object && !key_alone ? pr_buf_cstr(&given) : NULL, b);
        assert_int_equal(
            is_object ? json_object_set_new(tree, pr_buf_cstr(&read), value) : json_array_append_new(tree, value), 0);
        pr_buf_fini(&given);
        pr_buf_fini(&read);
    }
    pr_json(b, is_object ? J_CLOSE_OBJECT : J_CLOSE_ARRAY);
    return tree;
}

/* Writes a value to b and returns it as a tree. */
static json_t *random_value(struct pr_rng *rng, unsigned depth, const char *key, struct pr_buf *b)
{
    bool coin = pr_rng_below(rng, 2) == 0;
    int64_t number = (int64_t)pr_rng_next(rng) >> pr_rng_below(rng, 64);
    switch (pr_rng_below(rng, depth < 4 ? 7 : 4)) {
    case 0:
        pr_json_write(b, coin, J_LIST(J_NULL(key)));
        return json_null();
    case 1:
        pr_json(b, J_BOOL(key, coin));
        return json_boolean(coin);
    case 2:
        pr_json_write(b, coin, J_LIST(number < 0 ? J_INT(key, number) : J_UINT(key, number)));
        return json_integer(number);
    case 3:
        break;
    default:
        return random_container(rng, depth, key, b);
    }
    struct pr_buf given = {0}, read = {0};
    random_text(rng, &given, &read);
    if (coin)
        pr_json(b, J_SLICE(key, pr_buf_slice(&given)));
    else
        pr_json_printf(b, key, "%s", pr_buf_cstr(&given));
    json_t *tree = json_string(pr_buf_cstr(&read));
    pr_buf_fini(&given);
    pr_buf_fini(&read);
    return tree;
}

static void jansson_reads_what_was_written(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 3000; seed++) {
        struct pr_rng rng;
        struct pr_buf b = {0};
        pr_rng_init(&rng, seed);
        json_t *written = random_value(&rng, 0, NULL, &b), *read = json_loadb(b.ptr, b.len, JSON_DECODE_ANY, NULL);
        if (!json_equal(written, read))
            fail_msg("seed %u: %s", seed, pr_buf_cstr(&b));
        json_decref(written);
        json_decref(read);
        pr_buf_fini(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values),
        cmocka_unit_test(optional_members),
        cmocka_unit_test(layout),
        cmocka_unit_test(escaping),
        cmocka_unit_test(every_byte_at_every_place),
        cmocka_unit_test(jansson_reads_what_was_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
