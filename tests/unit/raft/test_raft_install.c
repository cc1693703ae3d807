/* Members that need a checkpoint, because they lag behind the log or are new; changes of the members. */
#include "group_fixture.h"

#include "scheduler/storage/raft/raft_internal.h"

static bool has_installed(struct group *g, void *data)
{
    (void)g;
    return ((struct node *)data)->installed > 0;
}

struct busy_until {
    struct load load;
    bool (*done)(struct group *g, void *data);
    void *data;
};

static bool busy_done(struct group *g, void *data)
{
    struct busy_until *b = data;
    (void)load_done(g, &b->load);
    return b->done(g, b->data);
}

static void run_busy_until(struct group *g, bool (*done)(struct group *g, void *data), void *data)
{
    struct busy_until b = {{UINT64_MAX, 1}, done, data};
    assert_true(group_run_until(g, busy_done, &b));
    struct load rest = {g->acked, 0};
    assert_true(group_run_until(g, load_done, &rest));
}

/* Writes so much that no log reaches back to where the node stopped, whichever member leads when it returns. (For some
 * time after a fetch, logs are kept longer.) */
static void leave_behind(struct group *g, struct node *n)
{
    uint64_t stood_at = node_stats(n).last_index;
    node_stop(n);
    for (bool reached = true; reached;) {
        group_load(g, 50);
        reached = false;
        for (size_t i = 0; i < g->n; i++)
            reached = reached || (g->nodes[i].up && g->nodes[i].host->log.first <= stood_at + 1);
    }
}

static void test_lagging_member_gets_a_checkpoint(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 5);
    g.loss = 2;
    g.bulk_loss = 2;
    g.delay_ms = 3;
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 20);
    struct node *n = a_follower(&g);
    leave_behind(&g, n);
    assert_int_equal(node_start(n), 0);
    run_busy_until(&g, has_installed, n);
    group_load(&g, 50);
    group_check(&g);
    struct pr_raft_host_stats s = node_stats(n);
    assert_true(s.installs >= 1 && s.bulk_bytes_received > 0);
    /* And once more, over what it has adopted; and it starts again from there. */
    leave_behind(&g, n);
    n->installed = 0;
    assert_int_equal(node_start(n), 0);
    run_busy_until(&g, has_installed, n);
    node_stop(n);
    assert_int_equal(node_start(n), 0);
    group_load(&g, 20);
    group_check(&g);
    group_fini(&g);
}

static bool is_fetching(struct group *g, void *data)
{
    (void)g;
    return node_stats(data).bulk_bytes_received > 0;
}

/* The node is stopped at several points of a fetch, and completes it after a restart. */
static void test_stopped_while_fetching(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 6);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    struct node *n = a_follower(&g);
    leave_behind(&g, n);
    for (uint64_t ms = 0; ms < 30; ms += 6) {
        assert_int_equal(node_start(n), 0);
        if (n->installed == 0)
            assert_true(group_run_until(&g, is_fetching, n));
        group_run_ms(&g, ms);
        node_stop(n);
        if (n->installed > 0)
            break;
    }
    assert_int_equal(node_start(n), 0);
    group_load(&g, 20);
    group_check(&g);
    group_fini(&g);
}

static void join_node(struct group *g, size_t place, uint64_t id)
{
    node_init(g, place, id, true);
    g->n = PR_MAX(g->n, place + 1);
    assert_int_equal(node_start(&g->nodes[place]), 0);
}

static void test_membership(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 7);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 400); /* the beginning of the log is gone: the newcomer needs a checkpoint */
    join_node(&g, 3, 4);
    assert_int_equal(group_change(&g, RAFT_CHANGE_PROMOTE, 4, NULL), PR_ENOTFOUND);
    assert_int_equal(group_change(&g, RAFT_CHANGE_REMOVE, 4, NULL), PR_ENOTFOUND);
    assert_int_equal(group_change(&g, RAFT_CHANGE_ADD, 0, NULL), PR_EINVAL);
    assert_int_equal(group_change(&g, RAFT_CHANGE_ADD, 2, NULL), PR_EEXIST);
    struct load busy = {UINT64_MAX, 4};
    assert_int_equal(group_change(&g, RAFT_CHANGE_ADD, 4, &busy), 0);
    assert_int_equal(group_change(&g, RAFT_CHANGE_ADD, 4, &busy), PR_EEXIST);
    run_busy_until(&g, has_installed, &g.nodes[3]);
    int rv;
    do /* until it is heard of */
        rv = group_change(&g, RAFT_CHANGE_PROMOTE, 4, &busy);
    while (rv == PR_EUNAVAIL || rv == PR_EAGAIN || rv == PR_ETIMEOUT);
    assert_int_equal(rv, 0);
    assert_int_equal(group_change(&g, RAFT_CHANGE_PROMOTE, 4, &busy), PR_EEXIST);
    struct node *leader = group_leader(&g);
    assert_int_equal(group_change(&g, RAFT_CHANGE_REMOVE, leader->id, &busy), PR_ECONFLICT);
    /* A member that received the promotion among other entries becomes leader, and changes the members again. */
    for (uint64_t id = 1; id <= 4; id++) {
        if (group_leader(&g)->id == id)
            continue;
        do
            rv = group_transfer(&g, id, &busy);
        while (rv == PR_EAGAIN || rv == PR_EUNAVAIL || rv == PR_ETIMEOUT);
        assert_int_equal(rv, 0);
        assert_true(group_run_until(&g, has_leader, NULL));
        assert_int_equal(group_leader(&g)->id, id);
        uint64_t other = id == 2 ? 3 : 2;
        do
            rv = group_change(&g, RAFT_CHANGE_DEMOTE, other, &busy);
        while (rv == PR_EAGAIN || rv == PR_EUNAVAIL);
        assert_int_equal(rv, 0);
        do
            rv = group_change(&g, RAFT_CHANGE_PROMOTE, other, &busy);
        while (rv == PR_EAGAIN || rv == PR_EUNAVAIL);
        assert_int_equal(rv, 0);
    }
    leader = group_leader(&g);
    uint64_t gone = leader->id == 1 ? 2 : 1;
    assert_int_equal(group_change(&g, RAFT_CHANGE_REMOVE, gone, &busy), 0);
    struct raft_members m;
    pr_raft_host_members(group_leader(&g)->host, &m);
    assert_int_equal(m.n, 3);
    node_stop(&g.nodes[gone - 1]);
    group_load(&g, 20);
    group_check(&g);
    /* A node whose disk is lost comes back as a new member. */
    node_wipe(&g.nodes[gone - 1]);
    g.nodes[gone - 1].id = 5;
    g.nodes[gone - 1].join = true;
    g.nodes[gone - 1].installed = 0;
    assert_int_equal(node_start(&g.nodes[gone - 1]), 0);
    assert_int_equal(group_change(&g, RAFT_CHANGE_ADD, 5, &busy), 0);
    run_busy_until(&g, has_installed, &g.nodes[gone - 1]);
    group_check(&g);
    group_fini(&g);
}

/* libraft has stored the manifest of an installed snapshot and dropped its log; the state is the old one yet, because
 * the process died before it could adopt the checkpoint. */
static void test_crash_before_adoption(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 11);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 20);
    struct node *n = a_follower(&g);
    leave_behind(&g, n);
    shell("cp -r %s/db %s/old", n->dir, n->dir);
    assert_int_equal(node_start(n), 0);
    assert_true(group_run_until(&g, has_installed, n));
    group_check(&g);
    char path[160];
    (void)snprintf(path, sizeof path, "%s/install-1", n->dir);
    assert_int_equal(pr_fsm_spill(n->fsm), 0);
    assert_int_equal(n->kv->ops->checkpoint(n->kv, path), 0);
    assert_int_equal(pr_bulk_mark_write(path, &(struct bulk_mark){.index = pr_fsm_applied(n->fsm), .min_index = 1}), 0);
    node_stop(n);
    shell("rm -rf %s/db && cp -r %s/old %s/db", n->dir, n->dir, n->dir);
    shell("mv %s/install-1 %s/db/", n->dir, n->dir);
    n->installed = 0;
    assert_int_equal(node_start(n), 0);
    assert_int_equal(n->installed, 1);
    group_load(&g, 20);
    group_check(&g);
    group_fini(&g);
}

/* A member can apply an entry before it has stored and acknowledged it, and a promotion waits for that. */
static bool has_acknowledged_all(struct group *g, void *data)
{
    struct node *leader = group_leader(g);
    return pr_raft_members_match(leader->host, ((struct node *)data)->id) == node_stats(leader).last_index;
}

/* The first node then needs the vote of a member that takes itself for a learner. */
static void test_learner_misses_its_promotion(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 1, 11);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    join_node(&g, 1, 2);
    assert_int_equal(group_change(&g, RAFT_CHANGE_ADD, 2, NULL), 0);
    group_load(&g, 20);
    group_check(&g);
    assert_true(group_run_until(&g, has_acknowledged_all, &g.nodes[1]));
    g.nodes[1].up = false; /* stopping it first could take so long that it counts as silent */
    assert_int_equal(group_change(&g, RAFT_CHANGE_PROMOTE, 2, NULL), PR_EUNKNOWN);
    node_stop(&g.nodes[1]);
    group_run_ms(&g, 100);
    assert_null(group_leader(&g));
    assert_int_equal(node_start(&g.nodes[1]), 0);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 20);
    group_check(&g);
    assert_int_equal(group_change(&g, RAFT_CHANGE_PROMOTE, 2, NULL), PR_EEXIST);
    group_fini(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lagging_member_gets_a_checkpoint),
        cmocka_unit_test(test_stopped_while_fetching),
        cmocka_unit_test(test_membership),
        cmocka_unit_test(test_learner_misses_its_promotion),
        cmocka_unit_test(test_crash_before_adoption),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
