/* Lists whose rows are read in part, with jansson's reading of the whole as the oracle. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "common/base/buf.h"
#include "common/base/rng.h"
#include "tests/support/json_oracle.h"

static const char *const keys[] = {"id", "ids", "i", "to", "rows", "other"};
static const char *const wanted[] = {"id", "to", NULL};
static const struct pr_tree_rows rows = {"rows", wanted};

static json_t *random_value(struct pr_rng *rng, unsigned depth, bool is_object)
{
    static const char *const scalars[] = {"null", "true", "7", "-1.5", "\"\"", "\"}]\\\"{\"", "\"\\u00e9\\n\""};
    if (!is_object && (depth == 0 || pr_rng_below(rng, 2) == 0))
        return json_loads(scalars[pr_rng_below(rng, PR_ARRAY_LEN(scalars))], JSON_DECODE_ANY, NULL);
    json_t *v = is_object || pr_rng_below(rng, 2) == 0 ? json_object() : json_array();
    for (uint64_t n = pr_rng_below(rng, 5); n > 0; n--) {
        json_t *inner = random_value(rng, depth - 1, false);
        assert_int_equal(json_is_array(v) ? json_array_append_new(v, inner)
                                          : json_object_set_new(v, keys[pr_rng_below(rng, PR_ARRAY_LEN(keys))], inner),
                         0);
    }
    return v;
}

static void check_row(const json_t *read, const json_t *whole)
{
    struct pr_slice text = pr_tree_row_text(read);
    if (!json_is_object(whole)) {
        assert_true(text.len == 0 && json_typeof(read) == json_typeof(whole));
        return;
    }
    json_t *again = json_loadb(text.ptr, text.len, 0, NULL);
    size_t members = 1;
    assert_true(same_json(again, whole));
    for (const char *const *key = wanted; *key != NULL; key++)
        if (json_object_get(whole, *key) != NULL) {
            assert_true(same_json(json_object_get(read, *key), json_object_get(whole, *key)));
            members++;
        }
    assert_int_equal(json_object_size(read), members);
    json_decref(again);
}

static void rows_have_their_text_and_the_wanted_members(void **state)
{
    struct pr_rng rng;
    (void)state;
    pr_rng_init(&rng, 101);
    for (unsigned round = 0; round < 2000; round++) {
        json_t *list = json_array();
        json_t *whole = json_pack("{s:o, s:o, s:o}", "before", random_value(&rng, 4, false), "rows", list, "after",
                                  random_value(&rng, 4, false));
        for (uint64_t n = pr_rng_below(&rng, 5); n > 0; n--)
            assert_int_equal(json_array_append_new(list, random_value(&rng, 3, pr_rng_below(&rng, 4) > 0)), 0);
        char *text = json_dumps(whole, round % 2 == 0 ? JSON_COMPACT : JSON_INDENT(1));
        json_t *read = pr_tree_read_rows(pr_slice_str(text), &rows);
        assert_int_equal(json_array_size(json_object_get(read, "rows")), json_array_size(list));
        for (size_t i = 0; i < json_array_size(list); i++)
            check_row(json_array_get(json_object_get(read, "rows"), i), json_array_get(list, i));
        assert_int_equal(json_object_del(read, "rows") + json_object_del(whole, "rows"), 0);
        assert_true(same_json(read, whole));
        assert_null(pr_tree_read_rows(pr_slice(text, pr_rng_below(&rng, strlen(text))), &rows));
        json_decref(read);
        json_decref(whole);
        pr_free(text);
    }
}

static size_t allocations;

static void *counted(size_t size)
{
    allocations++;
    return malloc(size);
}

static void other_members_are_not_built(void **state)
{
    struct pr_buf text = {0};
    (void)state;
    pr_buf_str(&text, "{\"rows\":[{\"id\":1");
    for (unsigned i = 0; i < 1000; i++)
        pr_buf_printf(&text, ",\"m%u\":[{\"id\":\"a\"},1]", i);
    pr_buf_str(&text, "}]}");
    json_set_alloc_funcs(counted, free);
    json_decref(pr_tree_read_rows(pr_buf_slice(&text), &rows));
    json_set_alloc_funcs(malloc, free);
    assert_in_range(allocations, 1, 20);
    pr_buf_fini(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rows_have_their_text_and_the_wanted_members),
                                       cmocka_unit_test(other_members_are_not_built)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
