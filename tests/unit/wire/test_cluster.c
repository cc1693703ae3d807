/* JOIN, JOIN_OK and the record of the cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include "common/wire/cluster.h"

#include <cmocka.h>

static int round_trip(const struct wire_msg *in, struct wire_msg *out, struct pr_arena *arena, struct pr_buf *header)
{
    pr_buf_clear(header);
    pr_wire_encode(in, header, NULL);
    return pr_wire_decode(pr_buf_slice(header), pr_slice(NULL, 0), arena, out);
}

static void test_join(void **state)
{
    (void)state;
    struct pr_arena arena = {0};
    struct pr_buf header = {0};
    struct wire_msg out, in = {.type = WIRE_JOIN,
                               .join = {.name = PR_SLICE_LIT("queue-2"),
                                        .incarnation = 77,
                                        .cluster_id = 1ULL << 63,
                                        .id = 2,
                                        .list_hash = 5,
                                        .feature_level = 2,
                                        .address = PR_SLICE_LIT("tcp://10.0.0.1:7101"),
                                        .key = PR_SLICE_LIT("key")}};
    assert_int_equal(round_trip(&in, &out, &arena, &header), 0);
    assert_int_equal(out.join.incarnation, 77);
    assert_int_equal(out.join.feature_level, 2);
    assert_int_equal(out.join.cluster_id, 1ULL << 63);
    assert_true(pr_slice_eq(out.join.address, in.join.address));
    in.join.incarnation = 0;
    assert_int_equal(round_trip(&in, &out, &arena, &header), PR_EPARSE);
    in.join.incarnation = 1;
    char name[WIRE_NODE_NAME_MAX + 1];
    memset(name, 'n', sizeof name);
    in.join.name = pr_slice(name, sizeof name);
    assert_int_equal(round_trip(&in, &out, &arena, &header), PR_EPARSE);
    in.join.name = pr_slice(name, sizeof name - 1);
    assert_int_equal(round_trip(&in, &out, &arena, &header), 0);
    pr_arena_fini(&arena);
    pr_buf_fini(&header);
}

static void test_join_ok(void **state)
{
    (void)state;
    struct pr_arena arena = {0};
    struct pr_buf header = {0};
    struct wire_msg out, in = {.type = WIRE_JOIN_OK,
                               .join_ok = {.name = PR_SLICE_LIT("queue-1"),
                                           .incarnation = 9,
                                           .verdict = WIRE_JOIN_ADDED,
                                           .your_id = 4,
                                           .record = PR_SLICE_LIT("bytes")}};
    assert_int_equal(round_trip(&in, &out, &arena, &header), 0);
    assert_int_equal(out.join_ok.verdict, WIRE_JOIN_ADDED);
    assert_int_equal(out.join_ok.your_id, 4);
    /* An id goes with a place, and only with it. */
    in.join_ok.your_id = 0;
    assert_int_equal(round_trip(&in, &out, &arena, &header), PR_EPARSE);
    in.join_ok.verdict = WIRE_JOIN_GONE;
    assert_int_equal(round_trip(&in, &out, &arena, &header), 0);
    in.join_ok.your_id = 4;
    assert_int_equal(round_trip(&in, &out, &arena, &header), PR_EPARSE);
    pr_arena_fini(&arena);
    pr_buf_fini(&header);
}

static int record_trip(const struct wire_cluster *in, struct wire_cluster *out, struct pr_arena *arena)
{
    struct pr_buf b = {0};
    pr_wire_cluster_encode(in, &b);
    int rc = pr_wire_cluster_decode(pr_arena_dup(arena, pr_buf_slice(&b)), arena, out);
    pr_buf_fini(&b);
    return rc;
}

static void test_record(void **state)
{
    (void)state;
    struct pr_arena arena = {0};
    uint64_t preferred[] = {0, 3, 0};
    struct wire_member members[] = {
        {.id = 1, .name = PR_SLICE_LIT("a"), .voter = true, .founder = true, .incarnation = 11},
        {.id = 3, .name = PR_SLICE_LIT("b"), .drained = true, .leaving = true, .peer_address = PR_SLICE_LIT("tcp://h:1")},
    };
    struct wire_cluster out, c = {.cluster_id = 8, .revision = 5, .next_id = 4, .n_homes = 3, .feature_level = 6, .members = members, .n = 2,
                                  .preferred = preferred, .n_preferred = 3};
    assert_int_equal(record_trip(&c, &out, &arena), 0);
    assert_int_equal(out.n, 2);
    assert_true(out.members[0].founder && out.members[0].voter && !out.members[1].voter && out.members[1].drained);
    assert_true(!out.members[0].leaving && out.members[1].leaving);
    assert_int_equal(out.preferred[1], 3);
    assert_int_equal(out.feature_level, 6);
    assert_true(pr_slice_eq(out.members[1].peer_address, members[1].peer_address));
    /* Damage. */
    c.next_id = 3;
    assert_int_equal(record_trip(&c, &out, &arena), PR_EPARSE);
    c.next_id = 4;
    members[1].id = 1;
    assert_int_equal(record_trip(&c, &out, &arena), PR_EPARSE);
    members[1].id = 3;
    members[1].name = members[0].name;
    assert_int_equal(record_trip(&c, &out, &arena), PR_EPARSE);
    members[1].name = PR_SLICE_LIT("b");
    c.n_homes = WIRE_HOMES_MAX + 1;
    assert_int_equal(record_trip(&c, &out, &arena), PR_EPARSE);
    c.n_homes = 3;
    c.cluster_id = 0;
    assert_int_equal(record_trip(&c, &out, &arena), PR_EPARSE);
    pr_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_join), cmocka_unit_test(test_join_ok), cmocka_unit_test(test_record)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
