/* A command that is too large for a log entry is refused, and leaves nothing behind. Its size depends on the content of
 * messages and replies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/alloc.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"

#include <cmocka.h>

struct tally {
    unsigned failed, ended;
};

static void on_failed(struct shard *s, void *data, int error)
{
    (void)s;
    assert_int_equal(error, PR_ECLOSED);
    (*(struct tally **)data)->failed++;
}

static void on_ended(struct shard *s, void *data, int error)
{
    struct tally *t = *(struct tally **)data;
    (void)s;
    assert_int_equal(error, PR_ECLOSED);
    assert_int_equal(++t->ended, t->failed);
}

static const struct waiter_ops ops = {.size = sizeof(struct tally *), .failed = on_failed, .ended = on_ended};

/* Five recipients' worth of words, each within its limit, together more than an entry holds. */
static int propose_large(struct shard *s, char *words, struct tally *t)
{
    struct cmd_group groups[5];
    for (size_t i = 0; i < PR_ARRAY_LEN(groups); i++)
        groups[i] = (struct cmd_group){.domain = PR_SLICE_LIT("a.example"), .encoded = pr_slice(words, CMD_GROUP_BYTES_MAX / 2), .n_rcpts = 1};
    struct cmd c = {.type = CMD_ENQUEUE, .enqueue = {.msg_id = 1, .groups = groups, .n_groups = PR_ARRAY_LEN(groups)}};
    return sched_shard_propose(s, &c, &ops, &t);
}

static void test_too_big(void **state)
{
    struct shard *s = pr_new(struct shard);
    char *words = pr_calloc(1, CMD_GROUP_BYTES_MAX);
    struct cmd small = {.type = CMD_BODY_REAP, .body_id = 1};
    struct tally tally = {0}, *t = &tally;
    (void)state;
    sched_shard_parts_init(s);
    assert_int_equal(propose_large(s, words, t), PR_ETOOBIG);
    assert_int_equal(sched_shard_batch_bytes(s), 0);
    assert_int_equal(sched_shard_propose(s, &small, &ops, &t), 0);
    size_t one = sched_shard_batch_bytes(s);
    assert_int_equal(propose_large(s, words, t), PR_ETOOBIG); /* beside one that waits */
    assert_int_equal(sched_shard_batch_bytes(s), one);
    assert_int_equal(sched_shard_propose(s, &small, &ops, &t), 0);
    assert_in_range(sched_shard_batch_bytes(s), one + 1, 2 * one - 1); /* in the same entry, so without a second header */
    sched_shard_batch_drop_all(s, PR_ECLOSED);
    assert_int_equal(sched_shard_batch_bytes(s), 0);
    assert_int_equal(tally.ended, 2);
    sched_shard_parts_fini(s);
    pr_free(words);
    pr_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_too_big)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
