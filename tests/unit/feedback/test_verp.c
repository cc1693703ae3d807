/* Signed return paths: their edges of time and size. tests/e2e/events/test_feedback.py makes them by a second implementation. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/delivery/feedback/verp.h"

static const uint64_t DAY = 86400000;
static const struct verp_rules rules = {{{{"new", 3}, {"old", 3}}, 2}, {"a-prefix-of-most-length", VERP_PREFIX_MAX}, 30 * 86400000ULL};
static const struct verp_name largest = {255, UINT64_MAX, (1u << 24) - 1, 255};

static enum verp_result read_on(const struct verp_rules *r, const struct pr_buf *address, uint64_t ms)
{
    struct verp_name n;
    enum verp_result result = pr_verp_read_address(r, pr_buf_slice(address), (pr_wall){ms}, &n);
    assert_true(result != VERP_OK || (n.shard == largest.shard && n.msg_id == largest.msg_id && n.group == largest.group && n.index == largest.index));
    return result;
}

static struct pr_buf made(const struct verp_rules *r, const char *domain)
{
    struct pr_buf b = {0};
    assert_true(pr_verp_address(r, &largest, (pr_wall){20000 * DAY + 5}, pr_slice_str(domain), &b));
    return b;
}

static void test_size_case_and_age(void **state)
{
    (void)state;
    struct pr_buf a = made(&rules, "Bücher.example");
    assert_string_equal(pr_buf_cstr(&a) + 64, "@xn--bcher-kva.example");
    assert_int_equal(read_on(&rules, &a, 19999 * DAY), VERP_OK); /* a clock that is behind */
    assert_int_equal(read_on(&rules, &a, 20031 * DAY - 1), VERP_OK);
    assert_int_equal(read_on(&rules, &a, 20031 * DAY), VERP_OLD);
    for (size_t i = 0; i < a.len; i++)
        a.ptr[i] = pr_upper(a.ptr[i]);
    assert_int_equal(read_on(&rules, &a, 20000 * DAY), VERP_OK);
    a.len = 65;
    pr_buf_str(&a, "bücher.example");
    assert_int_equal(read_on(&rules, &a, 20000 * DAY), VERP_OK);
    pr_buf_fini(&a);
}

static void test_every_character_counts(void **state)
{
    (void)state;
    struct pr_buf a = made(&rules, "bx");
    for (size_t i = VERP_PREFIX_MAX + 1; i < a.len; i++) {
        char was = a.ptr[i];
        if (was == '@')
            continue;
        a.ptr[i] = was == 'a' ? 'b' : 'a';
        assert_int_equal(read_on(&rules, &a, 20000 * DAY), VERP_FORGED);
        a.ptr[i] = was;
    }
    a.ptr[0] = 'z';
    assert_int_equal(read_on(&rules, &a, 20000 * DAY), VERP_OK);
    a.ptr[a.len - 1] = 'y';
    assert_int_equal(read_on(&rules, &a, 20000 * DAY), VERP_OTHER);
    pr_buf_fini(&a);
}

static void test_keys(void **state)
{
    (void)state;
    struct verp_rules before = rules;
    before.keys = (struct feedback_keys){{{"old", 3}}, 1};
    struct pr_buf old = made(&before, "b.example"), now = made(&rules, "b.example"), none = {0};
    assert_int_equal(read_on(&rules, &old, 20000 * DAY), VERP_OK);
    assert_int_equal(read_on(&before, &now, 20000 * DAY), VERP_FORGED);
    before.keys.n = 0;
    assert_false(pr_verp_address(&before, &largest, (pr_wall){0}, PR_SLICE_LIT("b.example"), &none));
    assert_false(pr_verp_field(&rules, &(struct verp_name){.group = 1u << 24}, (pr_wall){0}, &none));
    assert_int_equal(none.len, 0);
    pr_buf_fini(&old);
    pr_buf_fini(&now);
}

static void test_a_field_is_no_address(void **state)
{
    (void)state;
    struct pr_buf field = {0}, a = {0};
    struct verp_name n;
    assert_true(pr_verp_field(&rules, &largest, (pr_wall){0}, &field));
    struct pr_slice value = pr_slice_from(pr_buf_slice(&field), sizeof VERP_FIELD);
    assert_int_equal(pr_verp_read_field(&rules, value, (pr_wall){0}, &n), VERP_OK);
    pr_buf_printf(&a, "%s-%.40s@", rules.prefix.ptr, value.ptr + 1);
    assert_int_equal(read_on(&rules, &a, 0), VERP_OTHER);
    pr_buf_str(&a, "b.example");
    assert_int_equal(read_on(&rules, &a, 0), VERP_FORGED);
    pr_buf_fini(&field);
    pr_buf_fini(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_size_case_and_age), cmocka_unit_test(test_every_character_counts),
                                       cmocka_unit_test(test_keys), cmocka_unit_test(test_a_field_is_no_address)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
