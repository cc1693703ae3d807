/* Frames between the replicas of a shard. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/wire/peer.h"

static const struct quota_grant_item given = {.serial = 6, .total = 7, .use_ms = 9, .empty = true, .recall = true};
static const struct quota_ask_item wanted = {
    {"t/x", 3}, 1, {2, 3, 4, 5, 86400000, 6, true, true}, MAIL_CLASS_BULK, 7, 8, 9, 10, 11, true, true, 0, 0};

/* expected: the octets that 0.6.0 writes for it. */
static void check_frame(const struct wire_peer_msg *m, struct pr_slice expected)
{
    struct pr_arena arena = {0};
    struct pr_buf first = {0}, again = {0};
    struct wire_peer_msg back;
    pr_wire_peer_encode(m, &first);
    assert_true(pr_slice_eq(pr_buf_slice(&first), expected));
    assert_true(pr_wire_is_peer_msg(expected));
    assert_int_equal(pr_wire_peer_decode(expected, &arena, &back), 0);
    pr_wire_peer_encode(&back, &again);
    assert_true(pr_slice_eq(pr_buf_slice(&again), expected));
    assert_int_equal(pr_wire_peer_decode(pr_slice_head(expected, expected.len - 1), &arena, &back), PR_EPARSE);
    pr_buf_fini(&first);
    pr_buf_fini(&again);
    pr_arena_fini(&arena);
}

static void test_nothing_is_lost(void **unused)
{
    (void)unused;
    check_frame(&(struct wire_peer_msg){.type = WIRE_PEER_CLOCK, .clock = {.wall = {2}, .lacks_rows = true}},
                PR_SLICE_LIT("\x0a\x0b\x09\2\0\0\0\0\0\0\0\x10\1"));
    check_frame(&(struct wire_peer_msg){.type = WIRE_PEER_QUOTA_GRANT, .grant = {1, 3, 2, 4, 5, &given, 1, {8}}},
                PR_SLICE_LIT("\x1a\x18\x08\1\x10\3\x18\2\x20\4\x28\5"
                             "\x32\x0a\x08\6\x10\7\x18\x09\x20\1\x28\1"
                             "\x38\x08"));
    check_frame(&(struct wire_peer_msg){.type = WIRE_PEER_QUOTA_ASK,
                                        .relayed = true,
                                        .ask = {1, 2, 3, 4, 5, &wanted, 1, {6}, {"why", 3}}},
                PR_SLICE_LIT("\x12\x40\x08\1\x10\2\x18\3\x20\4\x28\5"
                             "\x32\x2d\x0a\3t/x\x10\1\x18\2\x20\3\x28\4\x30\5\x38\x80\xb8\x99\x29\x40\6\x48\1"
                             "\x50\2\x58\7\x60\x08\x68\x09\x70\x0a\x78\x0b\x80\1\1\x88\1\1\x90\1\1"
                             "\x38\6\x42\3why\x78\1"));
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
        cmocka_unit_test(test_nothing_is_lost),
        cmocka_unit_test(test_refusals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
