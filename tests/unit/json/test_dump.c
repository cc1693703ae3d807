/* The writer, with jansson's as the oracle: earlier releases hashed what that one wrote. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/base/text.h"
#include "common/json/dump.h"

/* Mostly letters, with any other character among them. */
static void make_text(struct pr_rng *rng, uint32_t least, struct pr_buf *out)
{
    static const uint32_t limits[] = {0x80, 0x80, 0x100, 0xd800};
    pr_buf_clear(out);
    for (uint64_t n = pr_rng_below(rng, pr_rng_below(rng, 2) == 0 ? 3 : 70); n > 0; n--) {
        uint64_t kind = pr_rng_below(rng, 16);
        pr_text_char(out, kind >= PR_ARRAY_LEN(limits) ? 'a' : least + (uint32_t)pr_rng_below(rng, limits[kind] - 1));
    }
}

static json_t *make_value(struct pr_rng *rng, unsigned depth)
{
    struct pr_buf text = {0};
    json_int_t number = (json_int_t)pr_rng_next(rng) >> pr_rng_below(rng, 64);
    json_t *value = NULL;
    uint64_t kind = pr_rng_below(rng, depth == 0 ? 4 : 6);
    make_text(rng, 0, &text);
    if (kind == 0)
        value = number % 3 == 0 ? json_null() : json_boolean(number % 2);
    else if (kind == 1)
        value = json_integer(number);
    else if (kind == 2)
        value = json_real((double)number / 100);
    else if (kind == 3)
        value = json_stringn(pr_buf_cstr(&text), text.len);
    else
        value = kind == 4 ? json_array() : json_object();
    for (uint64_t n = kind < 4 ? 0 : pr_rng_below(rng, 6); n > 0; n--) {
        make_text(rng, 1, &text);
        json_t *member = make_value(rng, depth - 1);
        assert_int_equal(kind == 4 ? json_array_append_new(value, member)
                                   : json_object_set_new(value, pr_buf_cstr(&text), member),
                         0);
    }
    pr_buf_fini(&text);
    return value;
}

static void random_values_are_written_as_by_jansson(void **state)
{
    static const size_t flags[] = {0, JSON_SORT_KEYS, JSON_REAL_PRECISION(15)};
    (void)state;
    for (unsigned seed = 0; seed < 6000; seed++) {
        struct pr_rng rng;
        struct pr_buf ours = {0};
        pr_rng_init(&rng, seed);
        json_t *value = make_value(&rng, 3);
        char *theirs = json_dumps(value, flags[seed % 3] | JSON_COMPACT | JSON_ENCODE_ANY);
        pr_tree_dump(value, flags[seed % 3], &ours);
        if (!pr_slice_eq_str(pr_buf_slice(&ours), theirs))
            fail_msg("seed %u: %s instead of %s", seed, pr_buf_cstr(&ours), theirs);
        pr_free(theirs);
        pr_buf_fini(&ours);
        json_decref(value);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_values_are_written_as_by_jansson)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
