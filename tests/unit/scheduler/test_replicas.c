/* A node's replicas: who may still use one, what the node knows of the others, and the file that lists them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/sys/file.h"
#include "scheduler/member/identity.h"
#include "scheduler/shard/replicas.h"

#include <cmocka.h>

static void test_a_reader_keeps_a_replica(void **state)
{
    struct replicas *r = pr_new(struct replicas);
    struct shard *shard = (struct shard *)state;
    unsigned wait = 0;
    sched_replicas_add(r, 200, shard);
    assert_int_equal(sched_replicas_next(r, 0), 200);
    unsigned early = sched_replicas_enter(r);
    sched_replicas_withdraw(r, 200);
    assert_int_equal(sched_replicas_next(r, 0), WIRE_SHARDS_MAX);
    assert_false(sched_replicas_unused(r, &wait));
    unsigned late = sched_replicas_enter(r);
    assert_false(sched_replicas_unused(r, &wait));
    sched_replicas_leave(r, early);
    assert_true(sched_replicas_unused(r, &wait)); /* the later reader has never seen it */
    assert_ptr_equal(sched_replicas_take(r, 200), shard);
    wait = 0;
    assert_false(sched_replicas_unused(r, &wait));
    sched_replicas_leave(r, late);
    assert_true(sched_replicas_unused(r, &wait));
    pr_free(r);
}

static void report(struct directory *d, uint64_t member, uint64_t term, uint64_t at_ms)
{
    struct wire_shard_report shard = {.shard = 255, .term = term, .messages = member, .n = 1};
    struct wire_node_report heard, sent = {.free_bytes = member, .led = &shard, .n = 1};
    struct pr_arena arena = {0};
    struct pr_buf frame = {0};
    shard.replicas[0] = (struct wire_replica_report){.id = pr_wire_replica_id(member, 7), .votes = true};
    pr_wire_node_report_encode(&sent, &frame);
    assert_int_equal(pr_wire_node_report_decode(pr_buf_slice(&frame), &arena, &heard), 0);
    sched_directory_hear(d, member, &heard, (pr_mono){at_ms});
    pr_buf_fini(&frame);
    pr_arena_fini(&arena);
}

static void test_the_highest_term_leads(void **state)
{
    struct directory *d = sched_directory_new();
    struct wire_shard_report shard;
    (void)state;
    report(d, 2, 6, 1000);
    report(d, 1, 5, 2000);
    assert_int_equal(sched_directory_leader(d, 255, (pr_mono){2000}), 2);
    assert_true(sched_directory_shard(d, 255, (pr_mono){2000}, &shard));
    assert_true(shard.messages == 2 && pr_wire_generation_of(shard.replicas[0].id) == 7);
    assert_int_equal(sched_directory_leader(d, 255, (pr_mono){1001 + DIRECTORY_FRESH_MS}), 0);
    sched_directory_follow(d, 255, 3, 7, (pr_mono){2500});
    assert_int_equal(sched_directory_leader(d, 255, (pr_mono){2500}), 3);
    assert_false(sched_directory_shard(d, 255, (pr_mono){2500}, &shard));
    assert_int_equal(sched_directory_node(d, 2, (pr_mono){2500}).silent_ms, 1500);
    assert_true(sched_directory_node(d, 3, (pr_mono){2500}).silent_ms == UINT64_MAX);
    for (uint64_t member = 10; member < 10 + 2 * WIRE_MEMBERS_MAX; member++)
        report(d, member, 1, 3000 + member);
    assert_int_equal(sched_directory_node(d, 10 + WIRE_MEMBERS_MAX, (pr_mono){4000}).free_bytes, 10 + WIRE_MEMBERS_MAX);
    sched_directory_free(d);
}

static void test_holdings(void **state)
{
    char dir[] = "/tmp/pr-holdings-XXXXXX";
    struct holdings in = {.ids = {[0] = 4, [255] = pr_wire_replica_id(4, 9)}, .made = {true}}, out;
    struct pr_buf error = {0}, text = {0};
    (void)state;
    assert_non_null(mkdtemp(dir));
    char *path = sched_path_in(dir, "replicas");
    assert_int_equal(sched_holdings_load(dir, &out, &error), PR_ENOTFOUND);
    pr_buf_str(&in.record, "record");
    assert_int_equal(sched_holdings_save(dir, &in, &error), 0);
    assert_int_equal(sched_holdings_load(dir, &out, &error), 0);
    assert_memory_equal(in.ids, out.ids, sizeof in.ids);
    assert_memory_equal(in.made, out.made, sizeof in.made);
    assert_true(pr_slice_eq_str(pr_buf_slice(&out.record), "record"));
    pr_buf_fini(&out.record);
    assert_int_equal(pr_file_read(path, 4096, &text), 0);
    for (size_t i = 0; i < text.len; i += 3) {
        text.ptr[i] ^= 1;
        assert_int_equal(pr_file_replace(dir, "replicas", 0600, pr_buf_slice(&text)), 0);
        assert_int_not_equal(sched_holdings_load(dir, &out, &error), 0);
        pr_buf_fini(&out.record);
        text.ptr[i] ^= 1;
    }
    assert_int_equal(pr_file_remove_tree(dir), 0);
    pr_buf_fini(&in.record);
    pr_buf_fini(&error);
    pr_buf_fini(&text);
    pr_free(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_reader_keeps_a_replica),
        cmocka_unit_test(test_the_highest_term_leads),
        cmocka_unit_test(test_holdings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
