/* Which deliverers have which source address, and for how long that is assumed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "scheduler/state/source_book.h"

static void hear(struct source_book *b, const char *node, const char *source, pr_mono now)
{
    struct pr_slice names[] = {pr_slice_str(source)};
    struct wire_hello h = {.role = WIRE_ROLE_DELIVERER, .node_id = pr_slice_str(node), .sources = names, .n_sources = 1};
    sched_source_book_hear(b, &h, now);
}

static void add_name(void *data, struct pr_slice deliverer)
{
    pr_buf_add(data, deliverer);
    pr_buf_char(data, ' ');
}

static void test_book(void **state)
{
    struct pr_buf names = {0};
    pr_mono t = {1000};
    (void)state;
    struct source_book *b = sched_source_book_new(t);
    /* At first every source counts as had. */
    assert_true(sched_source_book_has(b, PR_SLICE_LIT("s2"), t));
    hear(b, "a.example/1234", "!s3", t);
    assert_false(sched_source_book_has(b, PR_SLICE_LIT("s3"), t)); /* unless it was withdrawn */
    t.ms += SOURCE_LEARN_MS;
    hear(b, "a.example/1234", "s1", t);
    hear(b, "a.example/9999", "s1", t);
    hear(b, "b.example/1", "s1", t);
    assert_true(sched_source_book_has(b, PR_SLICE_LIT("s1"), t));
    assert_false(sched_source_book_has(b, PR_SLICE_LIT("s2"), t));
    sched_source_book_deliverers(b, PR_SLICE_LIT("s1"), t, add_name, &names);
    assert_int_equal(names.len, 20); /* one host is named once */
    /* One of them falls silent, then the other. */
    t.ms += SOURCE_LOST_MS - 1;
    hear(b, "a.example/1234", "s1", t);
    t.ms += SOURCE_LOST_MS - 1;
    pr_buf_clear(&names);
    sched_source_book_deliverers(b, PR_SLICE_LIT("s1"), t, add_name, &names);
    assert_int_equal(names.len, 10);
    assert_true(sched_source_book_has(b, PR_SLICE_LIT("s1"), t));
    t.ms += 1;
    assert_false(sched_source_book_has(b, PR_SLICE_LIT("s1"), t));
    sched_source_book_free(b);
    pr_buf_fini(&names);
}

static void test_is_bounded(void **state)
{
    struct source_book *b = sched_source_book_new((pr_mono){0});
    pr_mono t = {SOURCE_LEARN_MS};
    char name[16];
    (void)state;
    for (unsigned i = 0; i < SOURCE_BOOK_MAX + 10; i++) {
        (void)snprintf(name, sizeof name, "s%u", i);
        hear(b, "n", name, t);
    }
    assert_false(sched_source_book_has(b, pr_slice_str(name), t));
    /* Old ones make room. */
    t.ms += SOURCE_LOST_MS;
    hear(b, "n", name, t);
    assert_true(sched_source_book_has(b, pr_slice_str(name), t));
    sched_source_book_free(b);
}

static void test_withdrawn_at_once(void **state)
{
    pr_mono t = {1000};
    (void)state;
    struct source_book *b = sched_source_book_new(t);
    t.ms += SOURCE_LEARN_MS;
    hear(b, "a.example/1", "s1", t);
    hear(b, "b.example/1", "s1", t);
    hear(b, "b.example/1", "!s1", t);
    hear(b, "a.example/2", "!s1", t); /* another machine with the same hostname */
    assert_true(sched_source_book_has(b, PR_SLICE_LIT("s1"), t));
    hear(b, "a.example/1", "!s1", t);
    assert_false(sched_source_book_has(b, PR_SLICE_LIT("s1"), t));
    hear(b, "a.example/1", "s1", t);
    assert_true(sched_source_book_has(b, PR_SLICE_LIT("s1"), t));
    sched_source_book_free(b);
}

static void test_list_left_out(void **state)
{
    struct source_book *b = sched_source_book_new((pr_mono){0});
    struct pr_slice name = PR_SLICE_LIT("s1");
    struct pr_buf names = {0};
    struct wire_hello h = {.role = WIRE_ROLE_DELIVERER, .node_id = PR_SLICE_LIT("a"), .sources = &name, .n_sources = 1, .sources_digest = 7};
    (void)state;
    sched_source_book_hear(b, &h, (pr_mono){1});
    h.n_sources = 0;
    sched_source_book_hear(b, &h, (pr_mono){2});
    sched_source_book_of_lane(b, 0, 0, &names);
    assert_int_equal(names.len, 3);
    h.sources_digest = 0; /* now it has none */
    sched_source_book_hear(b, &h, (pr_mono){3});
    sched_source_book_of_lane(b, 0, 0, &names);
    assert_int_equal(names.len, 3);
    sched_source_book_free(b);
    pr_buf_fini(&names);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_book), cmocka_unit_test(test_is_bounded), cmocka_unit_test(test_withdrawn_at_once),
                                       cmocka_unit_test(test_list_left_out)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
