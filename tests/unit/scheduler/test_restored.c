/* The record of a cluster that begins with a backup. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/net/bus/keys.h"
#include "scheduler/member/cluster_map.h"
#include "scheduler/member/restored.h"

static void test_shards_are_shared_by_size_and_keep_their_lives(void **state)
{
    struct wire_replica former = {.id = pr_wire_replica_id(7, 40)};
    struct wire_place places[] = {{.life = WIRE_SHARD_CLOSED},
                                  {.replicas = &former, .n = 1, .leader = 7},
                                  {.life = WIRE_SHARD_RETIRED, .sealed = true},
                                  {.replicas = &former, .n = 1, .founders = &former.id, .n_founders = 1},
                                  {.life = WIRE_SHARD_CLOSED, .sealed = true, .replicas = &former, .n = 1}};
    static const uint64_t bytes[] = {1, 40, 0, 100, 50};
    struct wire_join_token token = {.uses = 1};
    struct wire_admitted keys[] = {{.role = PR_ROLE_SCHEDULER}, {.role = PR_ROLE_DELIVERER}};
    const struct wire_cluster old = {.revision = 50,
                                     .n_homes = 2,
                                     .copies = 3,
                                     .places = places,
                                     .n_places = 5,
                                     .tokens = &token,
                                     .n_tokens = 1,
                                     .keys = keys,
                                     .n_keys = 2,
                                     .key_owners = {.since = 30}};
    struct wire_member members[] = {{.id = 1}, {.id = 2, .voter = true}};
    struct pr_arena arena = {0};
    (void)state;
    const struct wire_cluster c =
        sched_restored_record(&(struct restore_wish){&old, 99, 15, members, 2, bytes, NULL, 0}, &arena);
    static const uint64_t owners[] = {0, 2, 0, 1, 2};
    for (uint32_t s = 1; s < 5; s++) {
        for (uint64_t member = 1; member <= 7; member++)
            assert_int_equal(sched_cluster_replica_of(&c, s, member), member == owners[s] ? member : 0);
        assert_int_equal(c.places[s].life, places[s].life);
        assert_int_equal(c.places[s].sealed, places[s].sealed);
        assert_int_equal(c.places[s].n_founders, 0);
    }
    assert_true(c.n_homes == 2 && c.copies == 3 && c.members[0].voter && !c.members[1].voter);
    assert_true(c.revision > old.revision && c.key_owners.since == c.revision);
    assert_true(c.n_tokens == 0 && c.n_keys == 1 && c.keys[0].role == PR_ROLE_DELIVERER);
    pr_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_shards_are_shared_by_size_and_keep_their_lives)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
