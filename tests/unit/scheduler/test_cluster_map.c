/* Decisions that follow from the record of the cluster: the leader, the next step, and refused edits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include "scheduler/member/cluster_map.h"

#include <cmocka.h>

enum { SILENT = 60000 };

struct world {
    struct wire_member members[WIRE_MEMBERS_MAX];
    struct wire_cluster c;
    struct raft_members group;
    struct pr_arena arena;
    const char *refusal;
};

static const char *const names[] = {"?", "a", "b", "c", "d", "e", "f"};

/* Members 1..n, all voters, all in the group and heard of; the first leads. */
static void begin(struct world *w, size_t n)
{
    *w = (struct world){
        .c = {.cluster_id = 1, .revision = 1, .next_id = n + 1, .n_homes = 6, .members = w->members, .n = n}};
    for (size_t i = 0; i < n; i++) {
        w->members[i] = (struct wire_member){
            .id = i + 1, .name = pr_slice_str(names[i + 1]), .voter = true, .founder = true, .incarnation = 100 + i};
        w->group.items[i] = (struct raft_member){.node = i + 1, .role = RAFT_MEMBER_VOTER, .is_self = i == 0, .match_index = 9};
    }
    w->group.n = n;
}

static int apply_edit(struct world *w, const struct cluster_edit *e)
{
    struct wire_cluster next;
    int rc = sched_cluster_edit_apply(&w->c, e, &w->group, &w->arena, &next, &w->refusal);
    assert_true((rc == 0) == (w->refusal == NULL));
    if (rc != 0)
        return rc;
    assert_int_equal(next.revision, w->c.revision + 1);
    memcpy(w->members, next.members, next.n * sizeof *next.members);
    w->c = next;
    w->c.members = w->members;
    return 0;
}

static int apply(struct world *w, enum cluster_edit_op op, const char *name, uint64_t incarnation, uint32_t shard)
{
    struct cluster_edit e = {.op = op, .name = pr_slice_str(name), .shard = shard};
    if (incarnation != 0)
        e.joining = (struct wire_member){.name = e.name, .incarnation = incarnation};
    return apply_edit(w, &e);
}

static void end(struct world *w) { pr_arena_fini(&w->arena); }

static void silence(struct world *w, uint64_t id)
{
    for (size_t i = 0; i < w->group.n; i++)
        if (w->group.items[i].node == id)
            w->group.items[i].contact_ms = SILENT;
}

static void test_leaders_are_spread(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 3);
    for (uint32_t s = 0; s < 6; s++)
        assert_int_equal(sched_cluster_leader_for(&w.c, s), s % 3 + 1);
    assert_int_equal(apply(&w, CLUSTER_DRAIN, "b", 0, 0), 0);
    for (uint32_t s = 0; s < 6; s++)
        assert_int_equal(sched_cluster_leader_for(&w.c, s), s % 2 == 0 ? 1 : 3);
    /* If all voters are drained, one of them leads all the same. */
    w.members[0].drained = w.members[2].drained = true;
    assert_int_equal(sched_cluster_leader_for(&w.c, 1), 2);
    end(&w);
}

static void test_preferred_leader(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 3);
    assert_int_equal(apply(&w, CLUSTER_PREFER, "c", 0, 0), 0);
    assert_int_equal(sched_cluster_leader_for(&w.c, 0), 3);
    assert_int_equal(sched_cluster_leader_for(&w.c, 1), 2);
    assert_int_equal(apply(&w, CLUSTER_DRAIN, "c", 0, 0), 0);
    assert_int_equal(sched_cluster_leader_for(&w.c, 0), 1);
    assert_int_equal(apply(&w, CLUSTER_UNDRAIN, "c", 0, 0), 0);
    assert_int_equal(sched_cluster_leader_for(&w.c, 0), 3);
    assert_int_equal(apply(&w, CLUSTER_PREFER, "", 0, 0), 0);
    assert_int_equal(sched_cluster_leader_for(&w.c, 0), 1);
    assert_int_equal(apply(&w, CLUSTER_PREFER, "b", 0, 5), 0);
    assert_int_equal(apply(&w, CLUSTER_REBALANCE, "", 0, 0), 0);
    assert_int_equal(sched_cluster_leader_for(&w.c, 5), 3);
    assert_int_equal(apply(&w, CLUSTER_PREFER, "b", 0, 6), PR_ENOTFOUND);
    silence(&w, 2);
    assert_int_equal(apply(&w, CLUSTER_PREFER, "b", 0, 0), PR_EUNAVAIL);
    end(&w);
}

static void assert_step(struct world *w, enum cluster_step_type type, enum raft_change_op op, uint64_t id)
{
    struct cluster_step s = sched_cluster_next_step(&w->c, &w->group);
    assert_int_equal(s.type, type);
    if (type != CLUSTER_STEP_CHANGE)
        return;
    assert_int_equal(s.op, op);
    assert_int_equal(s.id, id);
}

static void put(struct world *w, uint64_t id, enum raft_member_role role)
{
    for (size_t i = 0; i < w->group.n; i++)
        if (w->group.items[i].node == id) {
            w->group.items[i].role = role;
            return;
        }
    w->group.items[w->group.n++] = (struct raft_member){.node = id, .role = role, .match_index = 9};
}

static void drop(struct world *w, uint64_t id)
{
    for (size_t i = 0; i < w->group.n; i++)
        if (w->group.items[i].node == id)
            w->group.items[i] = w->group.items[--w->group.n];
}

static void test_add_and_promote(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 3);
    assert_step(&w, CLUSTER_STEP_NONE, 0, 0);
    assert_int_equal(apply(&w, CLUSTER_ADD, "d", 0, 0), PR_ENOTFOUND);
    assert_int_equal(apply(&w, CLUSTER_ADD, "b", 5, 0), PR_EEXIST);
    assert_int_equal(apply(&w, CLUSTER_ADD, "d", 5, 0), 0);
    assert_int_equal(sched_cluster_by_name(&w.c, PR_SLICE_LIT("d"))->id, 4);
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_ADD, 4);
    put(&w, 4, RAFT_MEMBER_LEARNER);
    assert_step(&w, CLUSTER_STEP_NONE, 0, 0); /* it stays a learner until somebody says otherwise */
    silence(&w, 4);
    assert_int_equal(apply(&w, CLUSTER_PROMOTE, "d", 0, 0), PR_EUNAVAIL);
    w.group.items[3].contact_ms = 0;
    assert_int_equal(apply(&w, CLUSTER_PROMOTE, "d", 0, 0), 0);
    assert_int_equal(apply(&w, CLUSTER_PROMOTE, "d", 0, 0), PR_EEXIST);
    w.group.changing = true;
    assert_step(&w, CLUSTER_STEP_NONE, 0, 0);
    w.group.changing = false;
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_PROMOTE, 4);
    silence(&w, 4);
    assert_step(&w, CLUSTER_STEP_NONE, 0, 0);
    end(&w);
}

static int add_voter(struct world *w, const char *name)
{
    const struct cluster_edit e = {.op = CLUSTER_ADD,
                                   .name = pr_slice_str(name),
                                   .vote = true,
                                   .joining = {.name = pr_slice_str(name), .incarnation = 5}};
    return apply_edit(w, &e);
}

static void test_add_a_voter(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 1);
    assert_int_equal(add_voter(&w, "b"), 0);
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_ADD, 2);
    put(&w, 2, RAFT_MEMBER_SPARE); /* the leader has changed half way */
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_ADD, 2);
    put(&w, 2, RAFT_MEMBER_LEARNER);
    silence(&w, 2);
    assert_step(&w, CLUSTER_STEP_NONE, 0, 0); /* it gets no vote while it is not there */
    w.group.items[1].contact_ms = 0;
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_PROMOTE, 2);
    end(&w);
    /* With one of three silent, a fourth and the two others are a majority of four; without two they are none. */
    begin(&w, 3);
    silence(&w, 3);
    assert_int_equal(add_voter(&w, "d"), 0);
    end(&w);
    begin(&w, 3);
    silence(&w, 2);
    silence(&w, 3);
    assert_int_equal(add_voter(&w, "d"), PR_EUNAVAIL);
    end(&w);
    begin(&w, 5);
    assert_int_equal(add_voter(&w, "f"), PR_ETOOBIG);
    end(&w);
}

static bool counts(void *data, uint64_t id)
{
    return sched_cluster_counts_on(&((const struct world *)data)->group, id);
}

static bool forget(struct world *w)
{
    struct wire_member members[WIRE_MEMBERS_MAX];
    struct wire_cluster next;
    if (!sched_cluster_forget(&w->c, counts, w, members, &next))
        return false;
    assert_int_equal(next.revision, w->c.revision + 1);
    memcpy(w->members, members, next.n * sizeof *members);
    w->c = next;
    w->c.members = w->members;
    return true;
}

/* The member stays in the record, and so connected, until the group has committed that it does not vote. */
static void remove_in_order(struct world *w, uint64_t id)
{
    assert_false(forget(w));
    assert_true(sched_cluster_by_id(&w->c, id)->leaving);
    assert_step(w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_DEMOTE, id);
    put(w, id, RAFT_MEMBER_LEARNER);
    w->group.changing = true;
    assert_false(forget(w));
    w->group.changing = false;
    assert_step(w, CLUSTER_STEP_NONE, 0, 0);
    assert_true(forget(w));
    assert_null(sched_cluster_by_id(&w->c, id));
    assert_step(w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_REMOVE, id);
    drop(w, id);
    assert_step(w, CLUSTER_STEP_NONE, 0, 0);
    assert_false(forget(w));
}

static void test_remove(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 3);
    silence(&w, 3);
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "b", 0, 0), PR_EUNAVAIL); /* a alone is no majority of a and c */
    assert_int_equal(apply(&w, CLUSTER_DEMOTE, "b", 0, 0), PR_EUNAVAIL);
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "c", 0, 0), 0);
    remove_in_order(&w, 3);
    /* The leader itself hands over first. */
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "a", 0, 0), 0);
    assert_step(&w, CLUSTER_STEP_TRANSFER, 0, 0);
    w.group.items[0].is_self = false;
    w.group.items[1].is_self = true;
    remove_in_order(&w, 1);
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "b", 0, 0), PR_EUNAVAIL);
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "x", 0, 0), PR_ENOTFOUND);
    end(&w);
}

static void test_nothing_else_while_it_leaves(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 4);
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "d", 0, 0), 0);
    assert_int_equal(apply(&w, CLUSTER_PROMOTE, "d", 0, 0), PR_ECONFLICT);
    assert_int_equal(apply(&w, CLUSTER_ADD, "d", 77, 0), PR_EEXIST);
    silence(&w, 4);
    assert_int_equal(apply(&w, CLUSTER_REPLACE, "d", 77, 0), PR_ECONFLICT);
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "d", 0, 0), 0); /* asked for twice */
    /* A group that it has not joined yet no longer adds it. */
    drop(&w, 4);
    assert_step(&w, CLUSTER_STEP_NONE, 0, 0);
    assert_true(forget(&w));
    assert_int_equal(apply(&w, CLUSTER_ADD, "d", 77, 0), 0);
    end(&w);
}

/* The dead member is removed once its successor is in the group, and only then the successor votes. So there are never
 * four voters of which one is dead. */
static void test_replace(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 3);
    assert_int_equal(apply(&w, CLUSTER_REPLACE, "b", 55, 0), PR_ECONFLICT);
    silence(&w, 2);
    assert_int_equal(apply(&w, CLUSTER_REPLACE, "b", 0, 0), PR_ENOTFOUND);
    assert_int_equal(apply(&w, CLUSTER_REPLACE, "b", 55, 0), 0);
    const struct wire_member *b = sched_cluster_by_name(&w.c, PR_SLICE_LIT("b"));
    assert_int_equal(b->id, 4);
    assert_int_equal(b->incarnation, 55);
    assert_true(b->voter && !b->founder);
    assert_null(sched_cluster_by_id(&w.c, 2));
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_ADD, 4);
    put(&w, 4, RAFT_MEMBER_LEARNER);
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_REMOVE, 2);
    drop(&w, 2);
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_PROMOTE, 4);
    put(&w, 4, RAFT_MEMBER_VOTER);
    assert_step(&w, CLUSTER_STEP_NONE, 0, 0);
    end(&w);
}

static void test_replace_needs_a_majority(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 3);
    silence(&w, 2);
    silence(&w, 3);
    assert_int_equal(apply(&w, CLUSTER_REPLACE, "b", 55, 0), PR_EUNAVAIL);
    assert_int_equal(apply(&w, CLUSTER_DRAIN, "a", 0, 0), PR_EUNAVAIL);
    end(&w);
}

/* Who drains a node stops it next. */
static void test_drain_leaves_a_majority(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 3);
    silence(&w, 2);
    assert_int_equal(apply(&w, CLUSTER_DRAIN, "c", 0, 0), PR_EUNAVAIL);
    assert_int_equal(apply(&w, CLUSTER_DRAIN, "a", 0, 0), PR_EUNAVAIL);
    assert_int_equal(apply(&w, CLUSTER_DRAIN, "b", 0, 0), 0);
    assert_int_equal(apply(&w, CLUSTER_UNDRAIN, "b", 0, 0), 0);
    end(&w);
}

/* Settings that operators made for the node apply to its successor too. */
static void test_replace_keeps_what_was_said(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 3);
    assert_int_equal(apply(&w, CLUSTER_PREFER, "b", 0, 0), 0);
    assert_int_equal(apply(&w, CLUSTER_DRAIN, "b", 0, 0), 0);
    silence(&w, 2);
    assert_int_equal(apply(&w, CLUSTER_REPLACE, "b", 55, 0), 0);
    assert_true(sched_cluster_by_name(&w.c, PR_SLICE_LIT("b"))->drained);
    assert_int_equal(apply(&w, CLUSTER_UNDRAIN, "b", 0, 0), 0);
    assert_int_equal(sched_cluster_leader_for(&w.c, 0), 4);
    end(&w);
}

/* Its disk may have the only remaining copy of another group's mail. */
static void test_replace_needs_a_leader_everywhere(void **state)
{
    struct world w;
    struct cluster_edit e = {.op = CLUSTER_REPLACE, .name = PR_SLICE_LIT("b"), .unled = true,
                             .joining = {.name = PR_SLICE_LIT("b"), .incarnation = 55}};
    (void)state;
    begin(&w, 3);
    silence(&w, 2);
    assert_int_equal(apply_edit(&w, &e), PR_EUNAVAIL);
    e.unled = false;
    assert_int_equal(apply_edit(&w, &e), 0);
    end(&w);
}

/* Machines are replaced one after the other, faster than the queue can be copied: each old one keeps its vote until the
 * new one has its own. */
static void test_removal_waits_for_the_successor(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 3);
    assert_int_equal(add_voter(&w, "d"), 0);
    put(&w, 4, RAFT_MEMBER_LEARNER);
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "b", 0, 0), 0);
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "c", 0, 0), PR_EUNAVAIL); /* a and d, which has no vote to lend */
    w.group.items[3].match_index = 0; /* nothing has come yet */
    assert_step(&w, CLUSTER_STEP_NONE, 0, 0);
    w.group.items[3].match_index = 5;
    w.group.items[3].fetching = true; /* what it has is of an earlier checkpoint */
    assert_step(&w, CLUSTER_STEP_NONE, 0, 0);
    w.group.items[3].fetching = false;
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_PROMOTE, 4);
    put(&w, 4, RAFT_MEMBER_VOTER);
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_DEMOTE, 2);
    end(&w);
    /* A new member that never arrives blocks nothing. */
    begin(&w, 3);
    assert_int_equal(add_voter(&w, "d"), 0);
    put(&w, 4, RAFT_MEMBER_LEARNER);
    silence(&w, 4);
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "b", 0, 0), 0);
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_DEMOTE, 2);
    end(&w);
}

/* The group cannot work without b while c is dead; the vote of d makes it possible. */
static void test_removal_beside_a_dead_voter(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 3);
    assert_int_equal(add_voter(&w, "d"), 0);
    put(&w, 4, RAFT_MEMBER_LEARNER);
    assert_int_equal(apply(&w, CLUSTER_REMOVE, "b", 0, 0), 0);
    silence(&w, 3);
    assert_step(&w, CLUSTER_STEP_CHANGE, RAFT_CHANGE_PROMOTE, 4);
    end(&w);
}

static void test_five_voters_at_most(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 5);
    assert_int_equal(apply(&w, CLUSTER_ADD, "f", 7, 0), 0);
    put(&w, 6, RAFT_MEMBER_LEARNER);
    assert_int_equal(apply(&w, CLUSTER_PROMOTE, "f", 0, 0), PR_ETOOBIG);
    assert_int_equal(apply(&w, CLUSTER_DEMOTE, "a", 0, 0), 0);
    assert_step(&w, CLUSTER_STEP_TRANSFER, 0, 0);
    end(&w);
}

static void test_map_is_a_copy(void **state)
{
    struct world w;
    struct cluster_map *m, *other = NULL;
    (void)state;
    begin(&w, 3);
    m = sched_cluster_map_new(&w.c);
    memset(w.members, 0, sizeof w.members);
    assert_int_equal(m->c.n, 3);
    assert_true(pr_slice_eq_str(sched_cluster_by_id(&m->c, 2)->name, "b"));
    assert_ptr_equal(sched_cluster_map_ref(m), m);
    sched_cluster_map_unref(m);
    assert_int_equal(m->c.n, 3);
    sched_cluster_map_unref(m);
    assert_int_not_equal(sched_cluster_map_decode(PR_SLICE_LIT("nonsense"), &other), 0);
    end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_leaders_are_spread),
        cmocka_unit_test(test_preferred_leader),
        cmocka_unit_test(test_add_and_promote),
        cmocka_unit_test(test_add_a_voter),
        cmocka_unit_test(test_remove),
        cmocka_unit_test(test_nothing_else_while_it_leaves),
        cmocka_unit_test(test_replace),
        cmocka_unit_test(test_replace_needs_a_majority),
        cmocka_unit_test(test_drain_leaves_a_majority),
        cmocka_unit_test(test_replace_keeps_what_was_said),
        cmocka_unit_test(test_replace_needs_a_leader_everywhere),
        cmocka_unit_test(test_removal_waits_for_the_successor),
        cmocka_unit_test(test_removal_beside_a_dead_voter),
        cmocka_unit_test(test_five_voters_at_most),
        cmocka_unit_test(test_map_is_a_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
