/* Frames between the replicas of a shard, at each feature level. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/wire/peer.h"

static const struct quota_grant_item given = {.serial = 6, .total = 7, .use_ms = 9, .empty = true, .recall = true};
static const struct quota_ask_item wanted = {
    {"t/x", 3}, 1, {2, 3, 4, 5, 86400000, 6, true, true}, MAIL_CLASS_BULK, 7, 8, 9, 10, 11, true, true, 0, 0};

static bool writes(struct wire_peer_msg m, uint32_t level, struct pr_slice expected)
{
    struct pr_buf b = {0};
    m.level = level;
    pr_wire_peer_encode(&m, &b);
    bool same = pr_slice_eq(pr_buf_slice(&b), expected);
    pr_buf_fini(&b);
    return same;
}

/* The layout that older members read, octet for octet. */
static void test_frames_for_older_members(void **unused)
{
    static const char old[] = "Q\1\2"
                              "\1\0\0\0"
                              "\2\0\0\0"
                              "\3\0\0\0\0\0\0\0"
                              "\4\0\0\0\0\0\0\0"
                              "\5\0\0\0\0\0\0\0"
                              "\1\0\0\0"
                              "\6\0\0\0\0\0\0\0"
                              "\7\0\0\0\0\0\0\0";
    const struct wire_peer_msg grant = {.type = WIRE_PEER_QUOTA_GRANT, .grant = {1, 3, 2, 4, 5, &given, 1, {8}}};
    const struct wire_peer_msg clock = {.type = WIRE_PEER_CLOCK, .clock = {.wall = {2}, .lacks_rows = true}};
    struct pr_arena arena = {0};
    struct wire_peer_msg back;
    (void)unused;
    assert_true(writes(grant, WIRE_LEVEL_CAMPAIGN, pr_slice(old, sizeof old - 1)));
    assert_int_equal(pr_wire_peer_decode(pr_slice(old, sizeof old - 1), &arena, &back), 0);
    assert_true(back.level == WIRE_LEVEL_CAMPAIGN && back.grant.items[0].use_ms == QUOTA_USE_MS &&
                back.grant.asked.ms == 0);
    assert_true(writes(clock, WIRE_LEVEL_ISOLATION, PR_SLICE_LIT("C\2\0\0\0\0\0\0\0\1")));
    assert_true(pr_wire_is_peer_msg(PR_SLICE_LIT("W\1"))); /* so Raft does not get it */
    assert_int_equal(pr_wire_peer_decode(PR_SLICE_LIT("W\1"), &arena, &back), PR_EVERSION);
    pr_arena_fini(&arena);
}

/* The hand-packed form has every field, so it shows whether one was lost or changed places. */
static void test_nothing_is_lost(void **unused)
{
    const struct wire_peer_msg all[] = {
        {.type = WIRE_PEER_CLOCK, .clock = {.wall = {1700000000000}, .lacks_rows = true}},
        {.type = WIRE_PEER_QUOTA_ASK, .relayed = true, .ask = {1, 2, 3, 4, 5, &wanted, 1, {6}, {"why", 3}}},
        {.type = WIRE_PEER_QUOTA_GRANT, .grant = {1, 3, 2, 4, 5, &given, 1, {8}}},
    };
    (void)unused;
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        for (uint32_t level = WIRE_LEVEL_ISOLATION; level <= WIRE_LEVEL_TYPED_FRAMES; level++) {
            struct pr_arena arena = {0};
            struct pr_buf packed = {0}, b = {0};
            struct wire_peer_msg m = all[i], back;
            m.level = WIRE_LEVEL_ISOLATION;
            pr_wire_peer_encode(&m, &packed);
            m.level = level;
            pr_wire_peer_encode(&m, &b);
            assert_true(pr_wire_is_peer_msg(pr_buf_slice(&b)));
            assert_int_equal(pr_wire_peer_decode(pr_buf_slice(&b), &arena, &back), 0);
            assert_int_equal(back.level, level);
            assert_true(writes(back, WIRE_LEVEL_ISOLATION, pr_buf_slice(&packed)));
            assert_int_equal(pr_wire_peer_decode(pr_slice(b.ptr, b.len - 1), &arena, &back), PR_EPARSE);
            pr_buf_fini(&packed);
            pr_buf_fini(&b);
            pr_arena_fini(&arena);
        }
    }
}

static void test_refusals(void **unused)
{
    struct pr_arena arena = {0};
    struct wire_peer_msg m;
    (void)unused;
    assert_false(pr_wire_is_peer_msg(PR_SLICE_LIT("\1\1\0\0")));                            /* Raft's */
    assert_int_equal(pr_wire_peer_decode(PR_SLICE_LIT("\x72\0"), &arena, &m), PR_EVERSION); /* a later type */
    assert_int_equal(pr_wire_peer_decode(PR_SLICE_LIT("\x12\4\x32\2\x50\x09"), &arena, &m), PR_EPARSE); /* no class */
    assert_int_equal(pr_wire_peer_decode(PR_SLICE_LIT("\x12\4\x32\2\x20\1"), &arena, &m), PR_EPARSE);   /* in no time */
    assert_int_equal(pr_wire_peer_decode(PR_SLICE_LIT("\x2a\2\x30\x7f"), &arena, &m),
                     PR_EVERSION); /* a later outcome */
    pr_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_frames_for_older_members),
        cmocka_unit_test(test_nothing_is_lost),
        cmocka_unit_test(test_refusals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
