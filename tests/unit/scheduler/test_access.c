/* Join tokens and admitted keys in the cluster's record. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "scheduler/member/access.h"
#include "scheduler/member/cluster_map.h"

#include <cmocka.h>

enum { NOW_MS = 1000000, INGRESS = 1 << PR_ROLE_INGRESS, SCHEDULER = 1 << PR_ROLE_SCHEDULER };

static struct cluster_map *cluster_of_one(void)
{
    struct wire_member m = {.id = 1,
                            .name = PR_SLICE_LIT("one"),
                            .voter = true,
                            .incarnation = 11,
                            .address = PR_SLICE_LIT("tcp://one:7101"),
                            .key = PR_SLICE_LIT("key of one")};
    return sched_cluster_map_new(
        &(struct wire_cluster){.cluster_id = 7, .revision = 1, .next_id = 2, .n_homes = 1, .members = &m, .n = 1});
}

/* Through the codec, as in a shard. */
static int edit(struct cluster_map **map, const struct cluster_edit *e)
{
    struct pr_arena arena = {0};
    struct wire_cluster next;
    const char *why;
    int rc = sched_cluster_edit_apply(&(*map)->c, e, &(struct raft_members){.n = 0}, &arena, &next, &why);
    if (rc == 0) {
        struct cluster_map *changed = sched_cluster_map_new(&next);
        sched_cluster_map_unref(*map);
        *map = changed;
    }
    pr_arena_fini(&arena);
    return rc;
}

static int apply(struct cluster_map **map, struct access_edit e)
{
    return edit(map, &(struct cluster_edit){.access = &e});
}

static int add_token(struct cluster_map **map, uint8_t mark, uint32_t roles, uint64_t now_ms)
{
    return apply(map,
                 (struct access_edit){.op = ACCESS_ADD_TOKEN,
                                      .now_ms = now_ms,
                                      .token = {.hash = {mark}, .roles = roles, .uses = 1, .expires_ms = now_ms + 10}});
}

static int admit(struct cluster_map **map, uint8_t mark, enum pr_role role, const char *key, uint64_t now_ms)
{
    return apply(map,
                 (struct access_edit){.op = ACCESS_ADMIT,
                                      .now_ms = now_ms,
                                      .by_token = true,
                                      .token.hash = {mark},
                                      .keys = {{.key = pr_slice_str(key), .node = PR_SLICE_LIT("new"), .role = role}},
                                      .n_keys = 1});
}

static void a_token_admits_once_in_its_role_and_time(void **state)
{
    struct cluster_map *map = cluster_of_one();
    (void)state;
    assert_int_equal(add_token(&map, 1, INGRESS, NOW_MS), 0);
    assert_int_equal(admit(&map, 2, PR_ROLE_INGRESS, "a", NOW_MS), PR_EDENIED);
    assert_int_equal(admit(&map, 1, PR_ROLE_SCHEDULER, "a", NOW_MS), PR_EDENIED);
    assert_int_equal(admit(&map, 1, PR_ROLE_INGRESS, "a", NOW_MS + 10), PR_EDENIED);
    assert_int_equal(admit(&map, 1, PR_ROLE_INGRESS, "key of one", NOW_MS), PR_EEXIST);
    assert_int_equal(map->c.n_keys, 0);
    assert_int_equal(admit(&map, 1, PR_ROLE_INGRESS, "a", NOW_MS + 9), 0);
    assert_int_equal(admit(&map, 1, PR_ROLE_INGRESS, "b", NOW_MS + 9), PR_EDENIED);
    assert_int_equal(map->c.n_keys, 1);
    assert_int_equal(apply(&map, (struct access_edit){.op = ACCESS_REVOKE, .name = PR_SLICE_LIT("new")}), 0);
    assert_int_equal(map->c.n_keys, 0);
    sched_cluster_map_unref(map);
}

static void spent_tokens_make_room_for_new_ones(void **state)
{
    struct cluster_map *map = cluster_of_one();
    (void)state;
    for (unsigned i = 0; i < WIRE_JOIN_TOKENS_MAX; i++)
        assert_int_equal(add_token(&map, (uint8_t)i, INGRESS, NOW_MS), 0);
    assert_int_equal(add_token(&map, 200, INGRESS, NOW_MS), PR_ETOOBIG);
    assert_int_equal(add_token(&map, 200, INGRESS, NOW_MS + 10), 0);
    assert_int_equal(add_token(&map, 201, INGRESS, NOW_MS + 10 + ACCESS_EXPIRED_MS), 0);
    assert_int_equal(map->c.n_tokens, 2);
    sched_cluster_map_unref(map);
}

static void a_member_has_used_up_its_admission(void **state)
{
    struct cluster_map *map = cluster_of_one();
    const struct wire_member m = {.name = PR_SLICE_LIT("new"), .key = PR_SLICE_LIT("a"), .incarnation = 5};
    (void)state;
    assert_int_equal(add_token(&map, 1, SCHEDULER, NOW_MS), 0);
    assert_int_equal(admit(&map, 1, PR_ROLE_SCHEDULER, "a", NOW_MS), 0);
    assert_null(sched_access_scheduler(&map->c, m.name, PR_SLICE_LIT("b")));
    assert_non_null(sched_access_scheduler(&map->c, m.name, m.key));
    assert_int_equal(edit(&map, &(struct cluster_edit){.op = CLUSTER_ADD, .name = m.name, .joining = m}), 0);
    assert_null(sched_access_scheduler(&map->c, m.name, m.key));
    sched_cluster_map_unref(map);
}

static void only_the_disk_of_a_member_changes_its_address(void **state)
{
    struct cluster_map *map = cluster_of_one();
    struct access_edit e = {.op = ACCESS_UPDATE,
                            .member = {.name = PR_SLICE_LIT("one"), .address = PR_SLICE_LIT("tcp://moved:7101")}};
    (void)state;
    assert_int_equal(apply(&map, e), PR_ENOTFOUND);
    e.member.incarnation = 11;
    assert_true(sched_access_is_outdated(&map->c.members[0], &e.member));
    assert_int_equal(apply(&map, e), 0);
    assert_false(sched_access_is_outdated(&map->c.members[0], &e.member));
    assert_true(pr_slice_eq_str(map->c.members[0].key, "key of one"));
    sched_cluster_map_unref(map);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_token_admits_once_in_its_role_and_time),
        cmocka_unit_test(spent_tokens_make_room_for_new_ones),
        cmocka_unit_test(a_member_has_used_up_its_admission),
        cmocka_unit_test(only_the_disk_of_a_member_changes_its_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
