/* The cases that sim_cluster does not reach, and the file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/sys/file.h"
#include "scheduler/member/identity.h"
#include "scheduler/member/witness.h"

#include <cmocka.h>

enum { OTHER = 7, BOOT = 11, OTHER_BOOT = 21, LATER_BOOT = 23 };
static const pr_mono now = {5000};

static enum witness_verdict hear(struct witness *w, uint64_t boot_id, uint64_t start, uint64_t count)
{
    return sched_witness_hear(w, OTHER, &(struct wire_run){boot_id, start, count, false}, now);
}

/* It runs, and has seen the other count to 100. */
static struct witness running(void)
{
    struct witness w = {.count = 50};
    sched_witness_begin(&w, BOOT, now);
    sched_witness_answered(&w, 2, 2, now);
    assert_int_equal(hear(&w, OTHER_BOOT, 0, 100), WITNESS_VALID);
    return w;
}

static void a_node_waits_for_its_first_witness(void **state)
{
    struct witness w = {.count = 50};
    const pr_mono later = pr_mono_add(now, WITNESS_WAIT_MS);
    (void)state;
    sched_witness_begin(&w, BOOT, now);
    sched_witness_answered(&w, 0, 2, later);
    assert_false(sched_witness_may_vote(&w));
    sched_witness_answered(&w, 1, 2, later);
    assert_true(sched_witness_may_vote(&w));
}

static void a_snapshot_with_memory_is_fenced(void **state)
{
    struct witness w = running();
    (void)state;
    w.count = 60;
    sched_witness_told(&w, &(struct wire_run){.boot_id = BOOT, .count = 60});
    assert_true(sched_witness_may_vote(&w));
    sched_witness_told(&w, &(struct wire_run){.boot_id = BOOT, .count = 61});
    assert_int_equal(w.fence, WITNESS_BEHIND);
    assert_int_equal(sched_witness_testify(&w, OTHER).count, 0);
}

static void a_reverted_run_cannot_catch_up_by_counting(void **state)
{
    struct witness w = running();
    (void)state;
    assert_int_equal(hear(&w, LATER_BOOT, 99, 500), WITNESS_UNSURE);
    assert_int_equal(sched_witness_testify(&w, OTHER).boot_id, OTHER_BOOT);
    assert_true(sched_witness_may_vote(&w));
    assert_int_equal(hear(&w, LATER_BOOT, 100, 101), WITNESS_VALID);
}

static void a_node_that_returns_keeps_what_a_reverted_one_has_lost(void **state)
{
    struct witness w = running();
    (void)state;
    sched_witness_begin(&w, BOOT + 2, now);
    (void)hear(&w, LATER_BOOT, 90, 90);
    assert_int_equal(w.fence, WITNESS_UNFENCED); /* it has not voted yet */
    (void)hear(&w, LATER_BOOT, 90, 91);
    assert_int_equal(w.fence, WITNESS_AHEAD);
}

static void former_members_make_room(void **state)
{
    struct witness w = running();
    (void)state;
    for (uint64_t i = 0; i < 3ULL * WITNESS_SEEN_MAX; i++) {
        (void)sched_witness_hear(&w, 1000 + i, &(struct wire_run){.boot_id = 1, .count = 1}, now);
        if (i % WIRE_MEMBERS_MAX == 0)
            (void)hear(&w, OTHER_BOOT, 0, 1);
    }
    assert_int_equal(w.n, WITNESS_SEEN_MAX);
    assert_int_equal(sched_witness_testify(&w, OTHER).count, 100);
    assert_int_equal(sched_witness_testify(&w, 1000).count, 0);
}

static void the_file_is_read_whole_or_not_at_all(void **state)
{
    char dir[] = "/tmp/pr-witness-XXXXXX";
    struct witness w = running(), read;
    struct pr_buf text = {0}, error = {0};
    (void)state;
    assert_non_null(mkdtemp(dir));
    char *path = sched_path_in(dir, "witness");
    w.fence = WITNESS_AHEAD;
    assert_int_equal(sched_witness_save(dir, &w, &error), 0);
    assert_int_equal(sched_witness_load(dir, &read, &error), 0);
    assert_true(read.count == w.count && read.fence == w.fence && read.n == 1);
    assert_memory_equal(read.seen, w.seen, sizeof *w.seen);
    assert_int_equal(pr_file_read(path, 1024, &text), 0);
    for (size_t i = 0; i < text.len; i++) {
        assert_int_equal(pr_file_replace(dir, "witness", 0600, pr_slice(text.ptr, i)), 0);
        assert_int_not_equal(sched_witness_load(dir, &read, &error), 0);
        text.ptr[i] ^= 1;
        assert_int_equal(pr_file_replace(dir, "witness", 0600, pr_buf_slice(&text)), 0);
        assert_int_not_equal(sched_witness_load(dir, &read, &error), 0);
        text.ptr[i] ^= 1;
    }
    assert_int_equal(pr_file_remove_tree(dir), 0);
    pr_free(path);
    pr_buf_fini(&text);
    pr_buf_fini(&error);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_waits_for_its_first_witness),
        cmocka_unit_test(a_snapshot_with_memory_is_fenced),
        cmocka_unit_test(a_reverted_run_cannot_catch_up_by_counting),
        cmocka_unit_test(a_node_that_returns_keeps_what_a_reverted_one_has_lost),
        cmocka_unit_test(former_members_make_room),
        cmocka_unit_test(the_file_is_read_whole_or_not_at_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
